// Now: is the cluster even, who is hot, what is done about it.
import {
  bars, clock, count, el, link, name, origin, percent, planned, rate, short, takes, upper,
} from './lib.js'
import {resume, review} from './review.js'
import {send} from './send.js'
import {why} from './why.js'
import {gate} from './gate.js'
import {strip} from './heat.js'
import {latest} from './incidents.js'
import {advice, contributors, topicLink} from './culprit.js'
import {show} from './show.js'

export const title = 'Overview'

const card = (what, value, note, caveat) =>
  el('div.card', {}, el('small', {}, what), el('strong', {}, value), el('small', {}, note),
    why(what, caveat && [upper(caveat)]))

/**
 * zoneCard shows the worst loss of one zone.
 * @param {{zone: string, utilization: number, stuck?: number, fits: boolean}} loss
 * @param {number} [limit] the overload threshold, a fraction
 * @returns {HTMLElement}
 */
function zoneCard({zone, utilization, stuck, fits}, limit) {
  const effect = stuck
    ? `${count(stuck, 'bundle')} would have no broker`
    : `the highest utilization would be ${percent(utilization)} when balanced`
  return card('Loss of a zone', fits ? 'fits' : el('span.warn', {}, 'does not fit'),
    ['without ', name(zone), `, ${effect}`, limit && !stuck ? `; limit ${percent(limit)}` : ''])
}

/**
 * concentrations lists the namespaces and partitioned topics that one failure would mostly interrupt.
 * @param {{text: string}[]} [worst]
 * @returns {HTMLElement[]}
 */
const concentrations = worst =>
  worst
    ? [
        el('h2', {}, 'Concentrations ', el('small', {}, 'one failure would interrupt most of each')),
        el('ul.list', {}, worst.map(c => el('li', {}, c.text))),
      ]
    : []

// line is one decision; its moves are a click away.
export function line(e) {
  const when = el('time', {}, e.times > 1 ? `${clock(e.from)} to ${clock(e.to)}` : clock(e.to))
  const said = upper(e.text)
  const text = e.cycle ? el('a', {href: link('decisions', '', {open: e.cycle})}, said) : said
  return el(
    'li.line',
    {},
    when,
    el('div', {}, text, e.times > 1 && ` (${e.times} times)`, e.held && el('small.warn', {}, upper(e.held))),
  )
}

/**
 * remedies are the buttons for the commands that the summary names.
 * @param {{pause?: object, avoided?: object[], brokers: {id: string, name: string, draining?: boolean}[]}} n
 * @param {(what: string, options?: object) => unknown} command
 */
function remedies(n, command) {
  const undrains = n.brokers.filter(b => b.draining).map(b =>
    el('button', {type: 'button', 'data-key': b.id, onclick: () => command('undrain', {broker: b.id})},
      `End the drain of ${b.name}`))
  const all = [resume(n), ...undrains].filter(Boolean)
  return all.length ? el('p', {}, all.map(button => [button, ' '])) : ''
}

export function open(view, at, {command}) {
  const parts = Object.fromEntries(
    ['verdict', 'detail', 'more', 'act', 'cards', 'findings', 'stage', 'brokers', 'plan', 'spread', 'decisions']
      .map(k => [k, el('div')]),
  )
  parts.verdict = el('h1', {'aria-live': 'polite'})
  parts.detail = el('p.dim')
  const headline = el('div', {}, parts.verdict, parts.detail, parts.more, parts.act)
  const past = strip()
  view.append(
    headline,
    parts.cards,
    gate(),
    parts.findings,
    parts.stage,
    latest(),
    el('div.columns', {}, el('div', {}, parts.brokers, past.element), parts.plan),
    parts.spread,
    parts.decisions,
  )
  parts.cards.className = 'cards'
  parts.act.className = parts.stage.className = 'changes'

  function update(n) {
    if (past.element.hidden) past.draw()
    const alarm = n.overloaded || n.delayed || n.stuck || n.avoided || n.silent || n.state === 'outage'
    headline.className = alarm ? 'alarm' : ''
    show(parts.verdict,
      el('span', {}, n.verdict.split(' ').map((word, i) => [i ? ' ' : '', el('span.word', {}, word)])))
    show(parts.detail, el('span', {}, n.detail))
    const culprit = (n.delayed ?? n.overloaded)?.[0].culprit
    const blame = [contributors(culprit), advice(culprit)], leads = n.delayed || !n.stuck // else it follows its line
    show(parts.more, ...(leads ? blame : []),
      n.stuck ? el('p', {}, 'Stuck: ', n.stuck.map((s, i) => [i > 0 && ', ', topicLink(s.topic)])) : '',
      n.also ? el('ul.also', {}, n.also.map(text => el('li', {}, text))) : '',
      ...(leads ? [] : blame), why('verdict', n.why))
    show(parts.act, review(n.review), remedies(n, command))
    show(parts.stage, n.stage ? el('p.stage', {}, 'This cluster is simulated. Inject a fault: ', n.stage.map(deed =>
      el('button', {type: 'button', onclick: () => send(`stage/${encodeURIComponent(deed)}`, {})}, deed))) : '')
    const brokers = n.brokers.toSorted((a, b) =>
      !a.overloaded - !b.overloaded || !a.trouble - !b.trouble ||
      Math.round(100 * (b.usage || 0)) - Math.round(100 * (a.usage || 0)))
    const hot = brokers.find(b => !b.trouble), busiest = n.brokers.find(b => !b.trouble)
    show(parts.cards,
      ...(hot
        ? [
            card('Imbalance now', n.maxMean ? `${n.maxMean.toFixed(2)}x` : '-',
              n.maxMean ? ['load of ', name(busiest.name, busiest.id), ' over its fair share'] : 'idle or unknown'),
            hot.usage
              ? card('Highest utilization', percent(hot.usage),
                [name(hot.name, hot.id), hot.source && `, ${origin(hot.source, n.at - hot.measuredAt, hot.predicted)}`,
                  n.limit && `; limit ${percent(n.limit)}`])
              : card('Highest utilization', 'unknown', 'no broker reports resource usage'),
            card(
              'Moved in 24 hours',
              count(n.moved.bundles, 'bundle'),
              n.moved.bundles
                ? `${count(n.moved.topics, 'topic')}, slowest ${(n.moved.slowest / 1000).toFixed(1)}s`
                : 'no moves',
            ),
            n.room
              ? card(
                  'Headroom when balanced',
                  n.room.grow > 100 ? 'over 100x traffic' : `${n.room.grow.toFixed(1)}x traffic`,
                  n.room.fail ? `or tolerates ${count(n.room.fail, 'broker failure')}`
                    : 'cannot tolerate a broker failure',
                )
              : card('Headroom', 'unknown', n.delayed ? 'while clients wait' : 'needs load data of every broker'),
            n.zoneLoss ? zoneCard(n.zoneLoss, n.limit) : '',
            n.recommended
              ? card('Recommended brokers', `${n.recommended.brokers} (${n.count} running)`,
                n.recommended.brief, n.recommended.reason)
              : '',
          ]
        : []),
    )
    const inVerdict = [n.avoided?.[0].code, n.delayed?.[0].why.code]
    const findings = n.findings?.filter(f => !inVerdict.includes(f.code))
    show(parts.findings,
      ...(findings?.length
        ? [
            el('h2', {}, 'Needs attention'),
            el(
              'ul.list.findings',
              {},
              findings.map(f =>
                el(
                  'li',
                  {},
                  el('div', {}, f.about && el('strong', {}, name(f.about), ': '), upper(f.brief || f.text)),
                  why(f.code, f.brief && [upper(f.text)]),
                  f.more && el('small', {}, `and ${f.more} more of this kind`),
                ),
              ),
            ),
          ]
        : []),
    )
    const others = n.others || [], limit = hot?.usage && n.limit
    const missing = (n.missing || []).map(m => ({id: m.broker, name: short(m.broker), load: 0, absent: 'missing',
      note: `since ${clock(m.since)}`}))
    show(parts.brokers,
      el('h2', {}, 'Brokers ',
        el('small', {}, limit ? 'utilization; dashed line: overload threshold' : 'traffic',
          n.plan && '; mark: after the plan')),
      bars([...missing, ...brokers], limit),
      others.length
        ? el('p', {}, el('a', {href: link('brokers', '', {sort: 'usage'})}, count(others.length, 'other broker')),
          ` with ${rate(Math.min(...others))} to ${rate(Math.max(...others))}.`)
        : '',
      el(
        'p.dim',
        {},
        n.suffix && ['All names end in ', name(n.suffix), '. '],
        n.leader && ['Ballast leader: ', name(n.leader), '.'],
      ),
    )
    show(parts.plan,
      el('h2', {}, n.state === 'moving' ? 'In flight' : 'Plan'),
      ...planned(n),
      el('p.dim', {}, takes(n.takes)),
    )
    show(parts.spread, ...concentrations(n.concentrations))
    show(parts.decisions,
      el('h2', {}, 'Decisions ', el('small', {}, el('a', {href: link('decisions')}, 'all'))),
      n.entries ? el('ul.list', {}, n.entries.map(line)) : el('p.dim', {}, 'None yet.'),
    )
  }
  return {update, close: past.close}
}
