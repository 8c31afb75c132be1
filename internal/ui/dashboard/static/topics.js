// The heaviest topics, and one topic with its clients. The list reads every broker, so it does not poll.
import {ask, brokerLink, bundleLink, count, el, head, link, name, number, query, rate} from './lib.js'
import {topicLink} from './culprit.js'
import {change} from './route.js'
import {show} from './show.js'

export const title = 'Topics'

/**
 * @typedef {{bytesIn: number, bytesOut: number, messagesIn: number, messagesOut: number, entries: number,
 *   entriesAtMost?: boolean, backlogBytes: number, producers: number, consumers: number, growthBytes: number,
 *   growthKnown: boolean}} Load
 */
/** @typedef {Load & {topic: string, partitions?: number, brokers: string[]}} Topic */
/** @typedef {{broker: string, error: string}} Gap */
/** @typedef {{name: string, address?: string, bytesPerSecond: number, messagesPerSecond: number}} Client */
/** @typedef {Client & {type?: string, backlogEntries: number, consumers?: Client[]}} Subscription */
/** @typedef {Node | string | number} Cell */

const shownRows = 100
const typingPause = 250 // ms

/** @type {Record<string, {label: string, text: (x: Load) => string}>} The columns of a load, by their sort key. */
const columns = {
  bytes: {label: 'Traffic', text: x => rate(x.bytesIn + x.bytesOut)},
  messages: {label: 'Msg/s', text: x => number(x.messagesIn + x.messagesOut)},
  entries: {label: 'Entries/s', text: x => (x.entriesAtMost ? '≤' : '') + number(x.entries)},
  backlog: {label: 'Backlog', text: x => rate(x.backlogBytes).replace('/s', '')},
  clients: {label: 'Clients', text: x => String(x.producers + x.consumers)},
  growth: {
    label: 'Growth',
    text: x => (x.growthKnown ? (x.growthBytes < 0 ? '−' : '+') + rate(Math.abs(x.growthBytes)) : '-'),
  },
}
const loadHeads = Object.values(columns).map(c => '.' + c.label)
/** @param {Load} x */
const loadCells = x => Object.values(columns).map(c => c.text(x))

/**
 * A narrow screen shows only the first column and those that are kept.
 * @param {string} label
 * @param {string[]} heads A leading point marks a column of figures.
 * @param {Cell[][]} rows
 * @param {number[]} kept
 */
function table(label, heads, rows, kept) {
  /** @type {(cell: HTMLElement, i: number) => HTMLElement} */
  const marked = (cell, i) => {
    cell.classList.toggle('extra', i > 0 && !kept.includes(i))
    return cell
  }
  return el('div.wide.topics', {tabindex: '0', role: 'region', 'aria-label': label},
    el('table.grid', {},
      el('thead', {}, el('tr', {}, heads.map(head).map(marked))),
      el('tbody', {}, rows.slice(0, shownRows).map(row =>
        el('tr', {}, row.map((cell, i) => marked(el(heads[i][0] === '.' ? 'td.n' : 'td', {}, cell), i)))))))
}

/** @param {Gap[]} [gaps] */
const missing = gaps =>
  (gaps ?? []).map(g => el('p.warn', {}, 'Incomplete: ', name(g.broker), ` did not answer: ${g.error}`))

/** @param {unknown} err */
const failure = err => el('p.warn', {}, /** @type {Error} */ (err).message)

/**
 * @param {HTMLElement} view
 * @param {{id: string, query: URLSearchParams}} at
 */
export const open = (view, at) => (at.id ? one(view, at.id) : all(view, at.query))

/**
 * @param {HTMLElement} view
 * @param {URLSearchParams} wanted
 */
function all(view, wanted) {
  /** @type {(label: string, key: string, placeholder: string) => HTMLElement} */
  const field = (label, key, placeholder) =>
    el('label', {}, label, el('input', {name: key, value: wanted.get(key) ?? '', maxlength: 300, placeholder}))
  const sort = el('select', {name: 'sort'}, Object.entries(columns).map(([value, c]) =>
    el('option', {value, selected: value === wanted.get('sort')}, c.label)))
  let timer = 0
  let turn = 0
  const form = el('form.filter', {
    /** @param {Event} e */
    onsubmit(e) {
      e.preventDefault()
      load()
    },
    oninput() {
      clearTimeout(timer)
      timer = setTimeout(load, typingPause)
    },
  },
  field('Name', 'search', ''), field('Namespace', 'namespace', 'tenant/namespace'),
  field('On broker', 'broker', 'host:8080'), field('Client', 'client', 'name or address'),
  wanted.get('bundle') && field('In bundle', 'bundle', ''),
  el('label', {}, 'Sort by', sort), el('button', {}, 'Refresh'))
  const status = el('p', {role: 'status'}, 'Reading the brokers’ topics…')
  const results = el('div', {})
  view.append(el('h1', {}, title), form, status, results, el('p.dim', {},
    'Rates are from each broker’s last statistics update. A topic with as many entries as messages is not batched, ' +
    'which costs CPU. Growth is the traffic above the topic’s mean since it was loaded.'))

  async function load() {
    const asked = Object.fromEntries([...new FormData(form)].map(([key, value]) => [key, String(value).trim()]))
    const mine = ++turn
    change({...asked, sort: asked.sort === 'bytes' ? '' : asked.sort})
    try {
      /** @type {{total: number, topics: Topic[], missing?: Gap[]}} */
      const d = await ask('topics?' + query({...asked, limit: shownRows}))
      if (mine !== turn) return
      status.textContent = (d.total > shownRows ? `The first ${shownRows} of ` : '') + count(d.total, 'topic')
      const rows = d.topics.map(t => [topicLink(t.topic), t.partitions ?? '-', ...loadCells(t),
        t.brokers.length > 1 ? count(t.brokers.length, 'broker') : brokerLink(t.brokers[0])])
      const sorted = 2 + Object.keys(columns).indexOf(asked.sort)
      show(results, ...missing(d.missing),
        table(title, ['Topic', '.Partitions', ...loadHeads, 'Broker'], rows, [sorted]))
    } catch (err) {
      if (mine !== turn) return
      status.textContent = ''
      show(results, failure(err))
    }
  }
  load()
  return {close: () => clearTimeout(timer)}
}

/**
 * @param {string} label
 * @param {string[]} heads
 * @param {Cell[][]} rows
 * @param {number[]} kept
 */
function section(label, heads, rows, kept) {
  const note = rows.length > shownRows && el('small', {}, ` the busiest ${shownRows} of ${rows.length}`)
  return [el('h2', {}, label, note), rows.length ? table(label, heads, rows, kept) : el('p.dim', {}, 'None.')]
}

/** @param {Client} c */
const address = c => el('bdi.address', {}, c.address ?? '')

/** @param {Client} c */
const traffic = c => [rate(c.bytesPerSecond), number(c.messagesPerSecond)]

/** @typedef {Load & {name: string, broker: string, bundle: string, sealed?: boolean}} Part */

/**
 * @param {{topic: Topic, partitions: Part[], inspected: number, producers: Client[], subscriptions: Subscription[],
 *   missing?: Gap[]}} d
 */
function detail(d) {
  const t = d.topic
  const scalable = t.topic.startsWith('topic://')
  const noun = scalable ? 'Segment' : 'Partition'
  /** @param {Part} p */
  const partName = p => scalable
    ? p.name.slice(p.name.lastIndexOf('/') + 1)
    : p.name.slice(t.topic.length).replace('-partition-', '') || '-'
  const consumers = d.subscriptions.flatMap(s =>
    (s.consumers ?? []).map(c => [name(c.name), address(c), ...traffic(c), name(s.name)]))
  return [
    el('p', {}, `It receives ${rate(t.bytesIn)} from ${count(t.producers, 'producer')}, ` +
      `and delivers ${rate(t.bytesOut)} to ${count(t.consumers, 'consumer')}.`,
    d.inspected < d.partitions.length &&
      ` The clients below are those of ${d.inspected} of its ${count(d.partitions.length, noun.toLowerCase())}.`),
    ...missing(d.missing),
    ...section('Producers', ['Producer', 'Address', '.Traffic', '.Msg/s'],
      d.producers.map(c => [name(c.name), address(c), ...traffic(c)]), [1, 2]),
    ...section('Subscriptions', ['Subscription', 'Type', '.Traffic', '.Msg/s', '.Backlog entries'],
      d.subscriptions.map(s => [name(s.name), s.type ?? '', ...traffic(s), s.backlogEntries]), [2, 4]),
    ...section('Consumers', ['Consumer', 'Address', '.Traffic', '.Msg/s', 'Subscription'], consumers, [1, 2]),
    ...section(t.partitions ? `${noun}s` : 'Placement', ['Broker', `.${noun}`, ...loadHeads, 'Bundle'],
      d.partitions.map(p => [brokerLink(p.broker), partName(p) + (p.sealed ? ' (sealed)' : ''),
        ...loadCells(p), bundleLink(p.bundle)]), [1, 2]),
  ]
}

/**
 * @param {HTMLElement} view
 * @param {string} topic
 */
function one(view, topic) {
  const stuck = el('div', {})
  const body = el('div', {}, el('p', {role: 'status'}, 'Reading its clients…'))
  let reading = false
  async function load() {
    if (reading) return
    reading = true
    show(body, ...await ask('topic?' + query({name: topic})).then(detail, err => [failure(err)]))
    reading = false
  }
  view.append(el('p', {}, el('a', {href: link('topics')}, 'All topics')), el('h1', {}, name(topic)), stuck, body,
    el('p', {}, el('button', {type: 'button', onclick: load}, 'Refresh')))
  load()
  /** @param {{topic: string}} s */
  const concerns = s => s.topic === topic ||
    s.topic.replace(/^segment(:.*)\/[^/]+$/, 'topic$1').replace(/-partition-\d+$/, '') === topic
  return {
    /** @param {{stuck?: {topic: string, text: string}[]}} n */
    update: n => show(stuck, ...(n.stuck ?? []).filter(concerns).map(s => el('p.warn', {}, s.text))),
    reload: load,
  }
}

/**
 * Returns the topics whose name contains a text, and those with such a client, as results of the search box. It does
 * not fail.
 * @param {string} text
 * @returns {Promise<HTMLElement[]>}
 */
export async function found(text) {
  const limit = 20
  /** @type {(filter: Record<string, string>, about: string) => Promise<{items: HTMLElement[], gaps?: Gap[]}>} */
  const matching = async (filter, about) => {
    /** @type {{total: number, topics: Topic[], missing?: Gap[]}} */
    const d = await ask('topics?' + query({...filter, limit}))
    const items = d.topics.map(t =>
      el('li', {}, topicLink(t.topic), el('small', {}, `${about}, ${columns.bytes.text(t)}`)))
    const all = el('li', {}, el('a', {href: link('topics', '', filter)}, `All ${count(d.total, 'topic')}`))
    return {items: d.total > limit ? [...items, all] : items, gaps: d.missing}
  }
  try {
    const named = await matching({search: text}, 'topic')
    const used = await matching({client: text}, 'topic with a matching client')
    return [...named.items, ...used.items, ...missing(named.gaps).map(p => el('li', {}, p))]
  } catch (err) {
    return [el('li', {}, 'Topics could not be searched.', failure(err))]
  }
}
