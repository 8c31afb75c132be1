// Brokers: a table of all, and one with its load over time, its bundles and its story; drain and undrain.
import {
  ask,
  brokerLink,
  bundleLink,
  clock,
  count,
  el,
  link,
  messages,
  name,
  number,
  origin,
  percent,
  query,
  rate,
  traffic,
  upper,
} from './lib.js'
import {change} from './route.js'
import {gate} from './gate.js'
import {chart} from './heat.js'
import {limitPanel, observed} from './limit.js'
import {resume, review} from './review.js'
import {rows} from './rows.js'
import {show} from './show.js'

export const title = 'Brokers'

// known is a count, or a dash: zero says nothing about a broker that is not reporting.
const known = (b, n) => (n == null || (b.error && !n) ? '-' : n)

/**
 * @param {{utilization?: number, utilizationSource?: string, utilizationAgeMillis?: number,
 *   predictedUtilization?: number}} b
 */
const utilization = b =>
  `${percent(b.utilization)} (${origin(b.utilizationSource, b.utilizationAgeMillis, b.predictedUtilization)})`

/** @param {Parameters<typeof utilization>[0]} b */
const utilizationCell = b =>
  b.utilization == null
    ? '-'
    : el('span', {title: utilization(b)}, percent(b.utilization),
      b.predictedUtilization && el('span.extra.dim', {}, `, about ${percent(b.predictedUtilization)} now`))

/**
 * Returns the classes of a column's cells. A narrow screen has no room for the extra ones.
 * @param {string} key
 * @param {unknown} isFigure
 */
const classes = (key, isFigure) => (isFigure ? '.n' : '') + (['broker', 'usage'].includes(key) ? '' : '.extra')

const allColumns = [
  ['broker', 'Broker', b => brokerLink(b.broker), null],
  ['zone', 'Zone', b => (b.zone ? name(b.zone) : '-'), null],
  ['usage', 'Utilization', utilizationCell, b => b.utilization ?? -1],
  ['traffic', 'Traffic', b => (b.error ? '-' : rate(traffic(b))), traffic],
  ['messages', 'Messages/s', b => (b.rates && !b.error ? number(messages(b)) : '-'), b => (b.rates ? messages(b) : -1)],
  ['bundles', 'Bundles', b => known(b, b.ownedBundles), b => b.ownedBundles ?? -1],
  ['topics', 'Topics', b => known(b, b.topics), b => b.topics ?? -1],
]

/**
 * @typedef {{state?: string, probeMillis: number, waitMillis: number, text?: string}} Delay
 */

/** @param {{delay?: Delay}} b */
const waiting = b => (b.delay?.waitMillis ? `clients wait ${number(b.delay.waitMillis / 1000)}s` : '')

// state says what is special about a broker.
const state = (b, drains) =>
  b.error
    ? el('span.warn', {title: b.error}, b.absent || 'not reporting')
    : [
        b.delay?.waitMillis > 0 && el('strong.warn', {}, `${waiting(b)} `),
        b.overloaded && !waiting(b) && el('strong.warn', {}, 'overloaded '),
        b.delay?.text && el('span.badge', {title: b.delay.text}, 'application delayed'),
        b.barred && el('span.badge.kept', {title: b.barred}, 'receives no bundles'),
        b.observedLimit && el('span.badge.kept', {title: b.observedLimit.origin}, observed(b)),
        drains?.[b.broker] && el('span.badge', {}, 'drain active'),
      ]

// restart says how a rolling restart begins: this process has no right to restart brokers.
function restart({latest, say}) {
  const how = el('div')
  const line = more => {
    const code = el('code', {}, `ballast rollout restart${latest()?.connect || ''}${more}`)
    const copy = () => {
      getSelection().selectAllChildren(code)
      say(document.execCommand('copy') ? 'Copied.' : 'Press Ctrl+C to copy.') // the newer way needs https
    }
    return el(
      'p',
      {},
      code,
      ' ',
      el('button', {type: 'button', onclick: copy, 'aria-label': `Copy ${code.textContent}`}, 'Copy'),
    )
  }
  const explain = () =>
    how.replaceChildren(
      el(
        'p',
        {},
        'Drain and restart brokers one at a time. For a Kubernetes StatefulSet, run:',
      ),
      line(''),
      el('p', {}, 'Or use your own restart command:'),
      line(" --restart-with 'ssh {host} systemctl restart pulsar'"),
      el('p', {}, 'Both are dry runs until you add --execute.'),
    )
  return el('details', {ontoggle: explain}, el('summary', {}, 'Rolling restart'), how)
}

export const open = (view, at, frame) => (at.id ? one(view, at.id, frame) : all(view, at, frame))

function all(view, at, frame) {
  let by = at.query.get('sort') || 'broker',
    last,
    columns = [],
    shown = []
  const total = el('p', {role: 'status'})
  const table = rows(
    'Brokers',
    i =>
      shown[i] && [
        columns.map(([key, , cell, figure]) => el('td' + classes(key, figure), {}, cell(shown[i]))),
        el('td.state', {}, state(shown[i], last.drains)),
      ],
  )
  view.append(el('h1', {}, 'Brokers'), gate(), restart(frame), total, table.box)

  function draw() {
    columns = allColumns.filter(([key]) => key !== 'zone' || last.brokers.some(b => b.zone))
    show(table.head,
      ...columns.map(([key, label, , figure]) =>
        el(
          'th' + classes(key, figure),
          {scope: 'col', 'aria-sort': key === by ? (figure ? 'descending' : 'ascending') : null},
          el(
            'button',
            {
              type: 'button',
              onclick: () => {
                by = key
                change({sort: key})
                draw()
              },
            },
            label,
          ),
        ),
      ),
      el('th', {scope: 'col'}, 'State'),
    )
    const figure = columns.find(c => c[0] === by)?.[3]
    shown = figure ? last.brokers.toSorted((a, b) => figure(b) - figure(a)) : last.brokers
    if (by === 'zone') shown = shown.toSorted((a, b) => (a.zone || '').localeCompare(b.zone || ''))
    const missing = (frame.latest().missing || []).map(m =>
      ({broker: m.broker, absent: 'missing', error: `since ${clock(m.since)}`}))
    const counts = [[missing, 'missing'], [shown.filter(b => b.error), 'not reporting'],
      [shown.filter(waiting), 'delayed'],
      [shown.filter(b => b.overloaded), 'overloaded']].filter(([list]) => list.length)
    total.textContent = [count(shown.length, 'broker'), ...counts.map(([l, what]) => `${l.length} ${what}`)].join('; ')
    shown = [...missing, ...shown.toSorted((a, b) =>
      !waiting(a) - !waiting(b) || !a.overloaded - !b.overloaded || !a.error - !b.error)]
    table.draw(shown.length)
  }
  return {
    reload() {
      ask('brokers').then(
        d => {
          last = d
          draw()
        },
        err => {
          total.textContent = err.message
        },
      )
    },
  }
}

/**
 * Reports whether a broker can receive bundles.
 * @param {{broker: string, error?: string, barred?: string}} b
 * @param {Record<string, object>} [drains] By broker.
 */
export const canReceive = (b, drains) => !b.error && !b.barred && !drains?.[b.broker]

/**
 * Counts a broker's bundles. Its list of bundles includes Pulsar's own, which the table of brokers leaves out.
 * @param {{ownedBundles?: number, bundles?: number | null}} b
 */
function owned({ownedBundles = 0, bundles}) {
  const system = (bundles ?? 0) - ownedBundles
  return count(ownedBundles, 'bundle') + (system > 0 ? ` and ${count(system, 'system bundle')}` : '')
}

function one(view, id, {command, latest}) {
  const facts = el('p'),
    held = el('div'),
    act = el('p'),
    bundles = el('div'),
    policies = el('div'),
    story = el('div'),
    limit = limitPanel(id, command),
    past = chart(id)
  view.append(
    el('h1', {}, name(id)),
    facts,
    held,
    limit.element,
    act,
    past.element,
    el('div.columns', {}, el('div', {}, bundles, policies), story),
  )

  async function drain() {
    let text = el('p', {}, 'Its bundles move to other brokers. It receives none until you end the drain.')
    try {
      const [p, d] = await Promise.all([ask('drain?' + query({broker: id})), ask('brokers')])
      const others = d.brokers.filter(b => b.broker !== id && canReceive(b, d.drains))
      const highest = Math.max(0, ...(p.after ?? []).map(b => b.after)), limit = latest()?.limit
      const stay = p.stay?.find(s => !s.bundle?.startsWith('pulsar/system/'))
      text = el(
        'div',
        {},
        el('p', {}, `${count(p.decisions?.length ?? 0, 'bundle')} would go to ${count(others.length, 'other broker')}.`,
          highest > 0 && ` The highest utilization would be ${percent(highest)}`,
          highest > 0 && (limit ? `; the limit is ${percent(limit)}.` : '.')),
        p.hot && el('p.warn', {},
          el('strong', {}, `This drain would overload ${count(p.hot.length, 'broker')}.`), ' It needs your consent.'),
        stay && el('p.warn', {}, `Not every bundle can leave: ${stay.why.text}.`),
        el('p', {}, 'The broker receives no bundles until you end the drain.'),
      )
    } catch {
      /* the drain itself says what is wrong */
    }
    if (act.isConnected) command('drain', {title: `Drain ${id}?`, label: 'Drain', text, broker: id})
  }
  let onProbation = false
  /** @param {{review?: string, pause?: object, overloaded?: {broker: string}[], avoided?: {about: string}[],
   *   stuck?: {broker: string}[]}} n */
  function update(n) {
    const waits = [...(n.overloaded ?? []), ...(n.stuck ?? [])].some(x => x.broker === id)
    const avoided = onProbation || n.avoided?.some(a => a.about === id)
    show(held, waits ? review(n.review) : '', avoided || (waits && n.pause) ? resume({pause: n.pause, avoided}) : '')
  }
  return {
    update,
    reload(n) {
      ask('brokers').then(
        d => {
          const b = d.brokers.find(b => b.broker === id)
          const left = n.missing?.find(m => m.broker === id), over = n.overloaded?.find(o => o.broker === id)
          const load = !b
            ? left ? `This broker has been missing since ${clock(left.since)}.`
              : 'This broker is not registered. It is down, or the name is wrong.'
            : b.error ? `${upper(b.error)}.`
            : `${b.utilization == null ? 'Utilization unknown' : `Utilization ${utilization(b)}`}, ` +
              `${rate(traffic(b))}, ${owned(b)} with ${count(b.topics ?? 0, 'topic')}.`
          const delayed = n.delayed?.find(x => x.broker === id), order = d.drains?.[id]
          show(facts, el('span', {}, load, b?.zone && [' Zone: ', name(b.zone), '.'],
            b?.delay && ` Latest probe: ${number(b.delay.probeMillis)}ms.`,
            b?.delay?.text && [el('br'), b.delay.text],
            b?.barred && [el('br'), el('strong.warn', {}, `${upper(b.barred)}.`)],
            delayed && [el('br'), el('strong.warn', {}, delayed.text)],
            over && [el('br'), el('strong.warn', {}, over.text), ` ${upper(over.remedy.text)}.`]))
          limit.update(b?.observedLimit)
          onProbation = !!b?.barred?.includes('ballast resume')
          update(latest())
          const button = (label, onclick) => el('button.changes', {type: 'button', 'data-key': label, onclick}, label)
          show(act, el('span', {},
            order
              ? [`Drain started at ${clock(order.since)} by ${order.by || 'an operator'}: ` +
                  `${order.reason || 'no reason given'}. `,
                button('End the drain', () => command('undrain', {broker: id}))]
              : b && button('Drain', drain),
            ' ', el('a', {href: link('decisions', '', {broker: id})}, 'Related decisions'),
            b && [' · ', el('a', {href: link('topics', '', {broker: id})}, 'Its topics'),
              ' · ', el('a', {href: link('map', id)}, 'Bundle history')]))
        },
        err => {
          facts.textContent = err.message
        },
      )
      ask('bundles?' + query({broker: id, limit: 20})).then(
        d =>
          show(bundles,
            el(
              'h2',
              {},
              'Busiest bundles ',
              el('small', {}, el('a', {href: link('bundles', '', {broker: id})}, `all ${d.total}`)),
            ),
            el(
              'ul.list',
              {},
              d.bundles.map(b =>
                el('li.split', {}, bundleLink(b.bundle), el('span.n', {}, b.rates ? rate(traffic(b)) : 'unknown')),
              ),
            ),
          ),
        () => {},
      )
      ask('policies?' + query({broker: id})).then(
        all =>
          show(policies,
            el('h2', {}, 'Placement policies'),
            all.length
              ? el(
                  'ul.list',
                  {},
                  all.map(text => el('li', {}, text)),
                )
              : el('p', {}, 'None.'),
          ),
        () => {},
      )
      past.update()
      tell(story, id)
    },
    close: past.close,
  }
}

// told is a line of a story, with its time as clocks here show it.
function told(line) {
  const [, date, time, text] = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d)\S*\s+(.*)$/s.exec(line) || []
  const [, cycle, rest] = /^(?:Cycles? (?:\d+ to )?(\d+)(?: \(.*?\))?: )?(.*)$/s.exec(text || line)
  return el(
    'li.line',
    {},
    el('time', {}, date ? clock(Date.parse(`${date}T${time}Z`)) : ''),
    el('div', {}, el('bdi', {}, upper(rest)), ' ',
      cycle && el('a', {href: link('decisions', '', {open: cycle}), 'aria-label': `Decision ${cycle}`}, 'Decision')),
  )
}

const newest = 12 // lines of a story that are there at once

// tell writes the story of a bundle or a broker, the newest first.
export const tell = (where, what) =>
  ask('explain?' + query({what})).then(
    d => {
      const lines = d.story
        .filter(line => !line.endsWith(':'))
        .slice(-50)
        .reverse()
        .map(told)
      show(where,
        el('h2', {}, 'History'),
        el('ul.list.story', {}, lines.slice(0, newest)),
        lines.length > newest
          ? el(
              'details',
              {},
              el('summary', {}, `${lines.length - newest} more`),
              el('ul.list.story', {}, lines.slice(newest)),
            )
          : '',
      )
    },
    err => show(where, el('p.warn', {}, err.message)),
  )
