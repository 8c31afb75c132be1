// Now: is the cluster even, who is hot, what is done about it.
import {bars, clock, count, el, link, name, percent, planned, rate, shade, takes, upper} from './lib.js'
import {send} from './send.js'
import {gate} from './gate.js'
import {strip} from './heat.js'

export const title = 'Overview'

const card = (what, value, note) =>
  el('div.card', {}, el('small', {}, what), el('strong', {}, value), el('small', {}, note))

// line is one decision; its moves are a click away.
export function line(e) {
  const when = el('time', {}, e.times > 1 ? `${clock(e.from)} to ${clock(e.to)}` : clock(e.to))
  const text = e.cycle ? el('a', {href: link('decisions', '', {open: e.cycle})}, upper(e.text)) : upper(e.text)
  return el(
    'li.line',
    {},
    when,
    el('div', {}, text, e.times > 1 && ` (${e.times} times)`, e.held && el('small.warn', {}, upper(e.held))),
  )
}

export function open(view, at, {command}) {
  const parts = Object.fromEntries(
    ['verdict', 'detail', 'act', 'cards', 'findings', 'stage', 'brokers', 'plan', 'decisions'].map(k => [k, el('div')]),
  )
  parts.verdict = el('h1', {'aria-live': 'polite'})
  parts.detail = el('p.dim')
  const past = strip()
  view.append(
    parts.verdict,
    parts.detail,
    parts.act,
    parts.cards,
    gate(),
    parts.findings,
    parts.stage,
    el('div.columns', {}, el('div', {}, parts.brokers, past.element), parts.plan),
    parts.decisions,
  )
  parts.cards.className = 'cards'
  let review, stage = 0

  function update(n) {
    if (past.element.hidden) past.draw()
    parts.verdict.replaceChildren(el('span', {}, n.verdict))
    parts.detail.replaceChildren(el('span', {}, upper(n.detail || ''), takes(n.takes)))
    if (review !== n.review) {
      // buttons stay where they are while nothing changes
      review = n.review
      const id = n.review
      parts.act.replaceChildren(
        id
          ? el(
              'p',
              {},
              el('button.main', {type: 'button', onclick: () => command('approve', {plan: id})}, 'Approve the plan'),
              ' ',
              el('button', {type: 'button', onclick: () => command('discard', {plan: id})}, 'Discard the plan'),
            )
          : '',
      )
    }
    if (n.stage && stage !== n.stage.length) {
      stage = n.stage.length
      parts.stage.replaceChildren(
        el(
          'p.stage',
          {},
          'This cluster is simulated. Inject a fault: ',
          n.stage.map(deed =>
            el('button', {type: 'button', onclick: () => send(`stage/${encodeURIComponent(deed)}`, {})}, deed),
          ),
        ),
      )
    }
    const hot = n.brokers.find(b => !b.trouble)
    parts.cards.replaceChildren(
      ...(hot
        ? [
            card('Imbalance', n.maxMean ? `${n.maxMean.toFixed(2)}x` : '-', 'highest load over fair share'),
            card('Most loaded broker', hot.usage ? percent(hot.usage) : rate(hot.load), [
              name(hot.name, hot.id),
              hot.usage ? ` with ${rate(hot.load)}` : '',
            ]),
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
              : card('Headroom', 'unknown', 'needs traffic and utilization data'),
            n.recommended ? card('Recommended size', count(n.recommended.brokers, 'broker'), n.recommended.reason) : '',
          ]
        : []),
    )
    parts.findings.replaceChildren(
      ...(n.findings
        ? [
            el('h2', {}, 'Needs attention'),
            el(
              'ul.list.findings',
              {},
              n.findings.map(f =>
                el(
                  'li',
                  {},
                  el('div', {}, f.about && el('strong', {}, name(f.about), ': '), upper(f.text)),
                  f.more && el('small', {}, `and ${f.more} more of this kind`),
                ),
              ),
            ),
          ]
        : []),
    )
    const others = n.others || []
    parts.brokers.replaceChildren(
      el('h2', {}, 'Brokers ',
        el('small', {}, 'traffic and utilization; dashed line: mean', n.plan && '; mark: after the plan')),
      bars(n.brokers, [...n.brokers.map(b => b.load), ...others].reduce((a, b) => a + b, 0) / n.count,
        n.balance === 'imbalanced'),
      others.length
        ? el(
            'p.cells',
            {role: 'img',
              'aria-label': `${count(others.length, 'broker')} with lower load, at most ${rate(Math.max(...others))}`},
            others.map(load =>
              el('i', {style: {background: shade((load / Math.max(1, hot.load)) * (hot.usage || 0.5))}}),
            ),
          )
        : '',
      el(
        'p.dim',
        {},
        n.suffix && ['All names end in ', name(n.suffix), '. '],
        n.leader && ['Ballast leader: ', name(n.leader), '.'],
      ),
    )
    parts.plan.replaceChildren(
      el('h2', {}, n.state === 'moving' ? 'In flight' : 'Plan'),
      ...planned(n),
    )
    parts.decisions.replaceChildren(
      el('h2', {}, 'Decisions ', el('small', {}, el('a', {href: link('decisions')}, 'all'))),
      n.entries ? el('ul.list', {}, n.entries.map(line)) : el('p.dim', {}, 'None yet.'),
    )
  }
  return {update, close: past.close}
}
