// Now: is the cluster even, who is hot, what is done about it.
import {bars, clock, count, el, link, moves, name, percent, rate, shade, takes, upper} from './lib.js'
import {send} from './app.js'
import {gate} from './gate.js'
import {strip} from './heat.js'

export const title = 'Now'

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
    parts.detail.replaceChildren(el('span', {}, n.detail || '', takes(n.takes)))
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
              el('button', {type: 'button', onclick: () => command('discard', {plan: id})}, 'Discard it'),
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
          'This cluster is simulated. Hurt it: ',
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
            card('Busiest broker over the mean', n.maxMean ? n.maxMean.toFixed(2) : '-', past.before()),
            card('Busiest broker', hot.usage ? percent(hot.usage) : rate(hot.load), [
              name(hot.name, hot.id),
              hot.usage ? ` with ${rate(hot.load)}` : '',
            ]),
            card(
              'Moved in 24 hours',
              count(n.moved.bundles, 'bundle'),
              n.moved.bundles
                ? `${count(n.moved.topics, 'topic')}, slowest ${(n.moved.slowest / 1000).toFixed(1)} s`
                : 'nothing',
            ),
            n.room
              ? card(
                  'Room, if load is even',
                  n.room.fail ? `${count(n.room.fail, 'broker')} may fail` : 'no broker may fail',
                  `traffic may grow ${n.room.grow} times`,
                )
              : card('Room', 'not known', 'no broker says what it uses'),
          ]
        : []),
    )
    parts.findings.replaceChildren(
      ...(n.findings
        ? [
            el('h2', {}, 'For you to mend'),
            el(
              'ul.list.findings',
              {},
              n.findings.map(f =>
                el(
                  'li',
                  {},
                  el('div', {}, f.about && el('strong', {}, name(f.about), ': '), upper(f.text)),
                  f.more && el('small', {}, `and ${f.more} more like it`),
                ),
              ),
            ),
          ]
        : []),
    )
    const others = n.others || []
    parts.brokers.replaceChildren(
      el('h2', {}, 'Brokers ', el('small', {}, 'traffic now; the line is the mean', n.plan && ', the mark where the plan brings them')),
      bars(n.brokers, [...n.brokers.map(b => b.load), ...others].reduce((a, b) => a + b, 0) / n.count),
      others.length
        ? el(
            'p.cells',
            {role: 'img', 'aria-label': `${count(others.length, 'broker')} with less, at most ${rate(others[0])}`},
            others.map(load =>
              el('i', {style: {background: shade((load / Math.max(1, hot.load)) * (hot.usage || 0.5))}}),
            ),
          )
        : '',
      el(
        'p.dim',
        {},
        n.suffix && ['All names end in ', name(n.suffix), '. '],
        n.leader && ['Ballast is led by ', name(n.leader), '.'],
      ),
    )
    parts.plan.replaceChildren(
      el('h2', {}, n.state === 'moving' ? 'On the way' : 'Plan'),
      n.plan ? moves(n.plan) : el('p.dim', {}, 'Nothing is to be moved.'),
    )
    parts.decisions.replaceChildren(
      el('h2', {}, 'Decisions ', el('small', {}, el('a', {href: link('decisions')}, 'all'))),
      n.entries ? el('ul.list', {}, n.entries.map(line)) : el('p.dim', {}, 'None yet.'),
    )
  }
  return {update, close: past.close}
}
