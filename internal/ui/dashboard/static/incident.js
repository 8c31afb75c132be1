// One incident. The server words it and lays out its plots, so it reads the same as its export.
import {brokerLink, clock, el, link, name} from './lib.js'
import {contributors, topicLink} from './culprit.js'

/** @typedef {{at: number, text: string}} Mark */
/**
 * @typedef {{title: string, own: string, peers: string, levels: Mark[], limit?: Mark, from: number, for: number,
 *   moves?: Mark[], times: number[]}} Plot Positions are percentages.
 */

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function svg(tag, attributes, ...children) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', tag)
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, String(value))
  e.append(...children)
  return e
}

/** @param {number} ms */
const time = ms => el('time', {}, clock(ms))

/** @typedef {{topic: string, stats?: string, internalStats?: string}} Stuck */

/**
 * Indents JSON. A broker's answer that was shortened stays as it is.
 * @param {string} text
 */
function indented(text) {
  try {
    return JSON.stringify(JSON.parse(text), null, 2)
  } catch {
    return text
  }
}

/** @param {Stuck} t */
const statistics = t =>
  t.stats && el('details', {'data-key': t.topic},
    el('summary', {}, 'Statistics of ', name(t.topic), ' from before any remedy'),
    [t.stats, t.internalStats ?? ''].map(text => el('pre', {}, indented(text))))

/** @param {Plot} p */
function plot(p) {
  const area = svg('svg', {role: 'img', 'aria-label': `${p.title} around the incident`},
    svg('rect', {class: 'band', x: `${p.from}%`, width: `${p.for}%`, height: '100%'}))
  /** @type {(kind: string, mark: Mark, label: Record<string, string | number>) => void} */
  const rule = (kind, {at, text}, label) => area.append(
    svg('line', {class: kind, x2: '100%', y1: `${at}%`, y2: `${at}%`}),
    svg('text', {y: `${at}%`, ...label}, text))
  for (const level of p.levels) rule('level', level, {x: -6, dy: 4, 'text-anchor': 'end'})
  if (p.limit) rule('threshold', p.limit, {x: 4, dy: -4})
  for (const {at, text} of p.moves ?? []) {
    area.append(svg('g', {class: 'move'}, svg('title', {}, text),
      svg('line', {x1: `${at}%`, x2: `${at}%`, y2: '100%'}), svg('circle', {cx: `${at}%`, r: 4})))
  }
  area.append(svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none'},
    svg('path', {class: 'peers', d: p.peers}), svg('path', {class: 'own', d: p.own})))
  if (!p.own && !p.peers) area.append(svg('text', {x: '50%', y: '40%', 'text-anchor': 'middle'}, 'Not measured'))
  return el('section', {}, el('h2', {}, p.title), el('div.plot', {}, area, el('div.times', {}, p.times.map(time))))
}

/**
 * @param {{id: string, broker?: string, start: number, seen: number, end?: number, title: string, result: string,
 *   moves?: object[], facts: {label: string, text: string}[], timeline: Mark[], plots: Plot[],
 *   culprit?: import('./culprit.js').Finding, stuck?: Stuck[], mergedInto?: string}} x
 * @returns {HTMLElement}
 */
export function article(x) {
  /** @type {(kind: string, text: Node | string) => Node} */
  const key = (kind, text) => el('span', {}, el(`i.${kind}`, {}), text)
  return el('article.incident', {},
    el('h1', {}, x.title),
    el('p.result', {}, x.result, x.culprit?.text && ` ${x.culprit.text}`),
    x.mergedInto && el('p', {}, el('a', {href: link('incidents', x.mergedInto)}, 'Open the whole incident')),
    contributors(x.culprit),
    x.stuck && el('p', {}, 'Inspect: ', x.stuck.map((t, i) => [i > 0 && ', ', topicLink(t.topic)])),
    el('p.about', {}, x.id, ' · ',
      x.end ? [time(x.start), ' to ', time(x.end)] : ['since ', time(x.start), ', last seen ', time(x.seen)]),
    el('dl', {}, x.facts.map(f => [el('dt', {}, f.label), el('dd', {}, f.text)])),
    el('div.plots', {}, x.plots.map(plot)),
    el('p.key', {},
      x.broker && key('own', brokerLink(x.broker)),
      key('peers', x.broker ? 'highest of the other brokers' : 'highest of the brokers'),
      key('band', 'incident'),
      x.moves && key('move', 'start of a move')),
    el('h2', {}, 'Timeline'),
    el('ol', {}, x.timeline.map(s => el('li', {}, time(s.at), el('span', {}, s.text)))),
    x.stuck?.map(statistics))
}
