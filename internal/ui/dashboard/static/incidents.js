// The list of incidents, and the page of one.
import {ask, clock, count, el, link, query} from './lib.js'
import {article} from './incident.js'
import {show} from './show.js'

export const title = 'Incidents'

/** @typedef {{id: string, start: number, end?: number, kind: string, title: string, result: string,
 *   culprit?: {text?: string}}} Incident */
/** @typedef {{id: string, query: URLSearchParams}} Place */

const pageSize = 100
const refreshEvery = 2000 // ms
const kinds = {
  '': 'All',
  overload: 'Overload',
  delay: 'Client delay',
  failing: 'Failing broker',
  lost: 'Lost broker',
  outage: 'Outage',
  'taken-back': 'Move taken back',
  stuck: 'Stuck topic',
  application: 'Application',
}

/**
 * @param {HTMLElement} view
 * @param {Place} at
 */
export function open(view, at) {
  view.append(...(at.id ? report(at.id) : list(at.query)))
}

/**
 * Returns an element that follows some data for as long as it is on the page. It keeps its content while that fails.
 * @template T
 * @param {() => Promise<T>} load
 * @param {(data: T) => Node[]} draw
 * @returns {HTMLElement}
 */
function live(load, draw) {
  const element = el('div', {})
  let shown = ''
  async function refresh() {
    try {
      if (shown && document.hidden) return
      const data = await load()
      const text = JSON.stringify(data)
      if (text !== shown) show(element, ...draw(data))
      shown = text
    } catch (err) {
      if (!shown) show(element, el('p.warn', {}, /** @type {Error} */ (err).message))
    } finally {
      setTimeout(() => element.isConnected && refresh(), refreshEvery)
    }
  }
  refresh()
  return element
}

/** @param {Incident[]} incidents */
function rows(incidents) {
  return el('ul.list.incidents', {}, incidents.map(x =>
    el('li.line', {},
      el('time', {}, clock(x.start)),
      el('div', {},
        el('a', {href: link('incidents', x.id)}, x.title),
        el(x.end ? 'small' : 'small.warn', {}, x.result),
        x.culprit?.text && el('small', {}, x.culprit.text)))))
}

/** Returns the latest incidents, for the overview. It is empty if there are none. */
export function latest() {
  return live(
    () => ask('incidents?limit=3'),
    ({incidents}) => (incidents.length ? [el('h2', {}, 'Latest incidents'), rows(incidents)] : []),
  )
}

/** @param {URLSearchParams} wanted */
function list(wanted) {
  const filter = {kind: wanted.get('kind') ?? '', broker: wanted.get('broker') ?? ''}
  const offset = Math.max(0, Number(wanted.get('offset')) || 0)
  const kind = el('select', {}, Object.entries(kinds).map(([value, text]) =>
    el('option', {value, selected: value === filter.kind}, text)))
  const broker = el('input', {value: filter.broker, maxlength: 300})
  /** @param {Event} e */
  const onsubmit = e => {
    e.preventDefault()
    location.hash = link('incidents', '', {kind: kind.value, broker: broker.value.trim()})
  }
  /** @type {(text: string, to: number) => Node} */
  const turn = (text, to) => el('a', {href: link('incidents', '', {...filter, offset: Math.max(0, to)})}, text)
  const none = filter.kind || filter.broker
    ? 'No incident matches.'
    : 'No incidents. Overloads, delays, lost brokers, outages and moves that were taken back appear here.'
  return [
    el('h1', {}, title),
    el('form.filter', {onsubmit},
      el('label', {}, 'Kind', kind), el('label', {}, 'Broker', broker), el('button', {}, 'Filter')),
    live(() => ask('incidents?' + query({...filter, offset, limit: pageSize})), ({total, incidents}) => [
      rows(incidents),
      el('p.filter', {},
        el('span.dim', {}, total ? count(total, 'incident') : none),
        offset > 0 && turn('Newer', offset - pageSize),
        offset + pageSize < total && turn('Older', offset + pageSize)),
    ]),
  ]
}

/** @param {string} id */
function report(id) {
  const path = `incidents/${encodeURIComponent(id)}`
  return [
    el('p.filter', {},
      el('a', {href: link('incidents')}, 'All incidents'),
      el('a', {href: `api/v1/${path}/report`, download: true}, 'Export as HTML')),
    live(() => ask(path), x => [article(x)]),
  ]
}

/**
 * Returns the recent incidents that name a topic, a producer or a client address, as results of the search box.
 * @param {string} text
 * @returns {Promise<HTMLElement[]>}
 */
export async function naming(text) {
  /** @type {{incidents: Incident[]}} */
  const {incidents} = await ask('incidents').catch(() => ({incidents: []}))
  /** @type {(x: unknown) => boolean} */
  const names = x => typeof x === 'string' ? x.includes(text) : x instanceof Object && Object.values(x).some(names)
  return incidents.filter(x => names(x.culprit)).map(x =>
    el('li', {}, el('a', {href: link('incidents', x.id)}, x.title), el('small', {}, x.culprit?.text ?? 'incident')))
}
