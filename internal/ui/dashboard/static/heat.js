// The load of brokers over time, as colours and as one broker's bars: for the pages Map, Now and Brokers.
import {
  ask,
  brokerLink,
  clock,
  count,
  el,
  link,
  name,
  number,
  percent,
  present,
  query,
  ramp,
  rate,
  short,
} from './lib.js'
import {legend, rowLabels} from './legend.js'

const highestUsage = 1.27 // that a cell can hold

export const figure = {
  /** @param {number} x */
  usage: x => percent(x) + (x >= highestUsage ? ' or more' : ''),
  throughput: rate,
  messages: x => `${number(x)} msg/s`,
  latency: x => `${number(x / 1000)} ms`,
}
const unknown = 255
const colorSteps = 48 // cell values below the maximum that the color scale of a rate covers

// read makes a grid of what the server sends: cell(row, column) is a figure, or undefined.
export async function read(measure, from, until, broker) {
  const g = await ask('loads?' + query({measure, from, until, broker}))
  g.bytes = Uint8Array.from(atob(g.cells), c => c.charCodeAt(0))
  g.width = g.from.length
  g.cell = (row, x) => {
    const b = g.bytes[row * g.width + x]
    return b === unknown || b === undefined ? undefined : g.values[b]
  }
  const peaks = new Int16Array(g.rows.length).fill(-1) // a larger cell is a larger figure
  g.bytes.forEach((b, i) => {
    const row = Math.floor(i / g.width)
    if (b !== unknown && b > peaks[row]) peaks[row] = b
  })
  g.most = Math.max(0, ...peaks)
  // The colours of a rate go by the logarithm, as the cells do.
  g.part = b => (g.measure === 'usage' ? b / 200 : Math.max(0, 1 - (g.most - b) / colorSteps))
  g.last = row => g.cell(row, g.width - 1)
  g.peak = row => g.values[peaks[row]]
  return g
}

// order are the rows that are known of, as they are asked for.
export function order(g, by) {
  const rows = g.rows.map((_, i) => i).filter(i => g.peak(i) !== undefined)
  const natural = new Intl.Collator('en', {numeric: true}).compare
  return rows.sort((a, b) =>
    by !== 'load'
      ? (by === 'domain' && g.domains && natural(g.domains[a], g.domains[b])) || natural(g.rows[a], g.rows[b])
      : (g.last(b) ?? -1) - (g.last(a) ?? -1) || natural(g.rows[a], g.rows[b]),
  )
}

// paint draws the rows of a grid between two times.
export function paint(canvas, g, rows, from, until) {
  const scale = devicePixelRatio || 1,
    width = canvas.clientWidth * scale,
    height = canvas.clientHeight * scale
  canvas.width = width
  canvas.height = height
  if (!g.width || !rows.length || !width) return
  const colours = Array.from({length: 256}, (_, b) => ramp(g.part(b)))
  const image = new ImageData(g.width, rows.length)
  rows.forEach((row, y) => {
    for (let x = 0; x < g.width; x++) {
      const b = g.bytes[row * g.width + x],
        at = 4 * (y * g.width + x)
      if (b === unknown) continue
      image.data.set(colours[b], at)
      image.data[at + 3] = 255
    }
  })
  const small = new OffscreenCanvas(g.width, rows.length)
  small.getContext('2d').putImageData(image, 0, 0)
  const c = canvas.getContext('2d')
  c.imageSmoothingEnabled = false
  const x = ms => Math.round(((ms - from) / (until - from)) * width)
  for (let i = 0; i < g.width; i++)
    c.drawImage(small, i, 0, 1, rows.length, x(g.from[i]), 0, Math.max(1, x(g.until[i]) - x(g.from[i])), height)
}

const triangles = {gave: '▲', took: '▼'}

// mark draws what was done.
export function mark(canvas, g, rows, from, until) {
  const c = canvas.getContext('2d'),
    scale = devicePixelRatio || 1,
    height = canvas.height / Math.max(1, rows.length)
  const size = Math.max(9, Math.min(16, height / scale)) * scale
  c.font = `${size}px system-ui`
  c.textAlign = 'center'
  c.textBaseline = 'middle'
  c.lineWidth = 3 * scale
  const place = new Map(rows.map((row, y) => [g.rows[row], y]))
  for (const m of g.marks) {
    const x = Math.min(canvas.width - size / 2, ((m.at - from) / (until - from)) * canvas.width)
    if (x < 0) continue
    c.strokeStyle = '#fff'
    c.fillStyle = '#b23c00'
    if (!m.row) c.fillRect(x, 0, scale, canvas.height)
    else if (place.has(m.row)) {
      const y = (place.get(m.row) + 0.5) * height
      c.strokeText(triangles[m.what], x, y)
      c.fillText(triangles[m.what], x, y)
    }
  }
}

export const span = g => {
  const until = g.until.at(-1) || present()
  return [Math.min(g.from[0] ?? until, until - 60000), until]
}

export const axis = (from, until) =>
  el(
    'div.axis',
    {'aria-hidden': 'true'},
    [0, 0.25, 0.5, 0.75, 1].map(f => el('span', {}, clock(from + f * (until - from)))),
  )

// every calls a function now and each half minute until it is closed.
function every(f) {
  f()
  const timer = setInterval(f, 30000)
  return () => clearInterval(timer)
}

/**
 * Returns the legend for a grid from read().
 * @param {{measure: string, most: number, values: number[]}} g
 */
export const legendOf = g =>
  g.measure === 'usage'
    ? legend('0%', '100%')
    : legend(`≤ ${figure[g.measure](g.values[Math.max(0, g.most - colorSteps)])}`,
      `${figure[g.measure](g.values[g.most])} (log scale)`)

const stripRows = 16

/** Creates the overview's heat map: the utilization of the most loaded brokers over the last four hours. */
export function strip() {
  const canvas = el('canvas.strip', {
      role: 'img',
      'aria-label': 'Broker utilization over the last four hours. The Map page has the values as a table',
    }),
    labels = el('div.names'),
    scope = el('span'),
    times = el('div'),
    key = el('div')
  const element = el(
    'div',
    {hidden: true}, // until there is data
    el('h2', {}, 'Utilization history ', el('small', {}, scope, el('a', {href: link('map')}, 'full map'))),
    el('div.mapped', {}, labels, el('div.over', {}, canvas, times)),
    key,
  )
  const draw = async () => {
    const g = await read('usage', present() - 4 * 3600000, 0).catch(() => null)
    if (!g?.width || !element.isConnected) return
    element.hidden = false
    const [from, until] = span(g),
      all = order(g, 'load'),
      rows = all.slice(0, stripRows),
      height = rows.length * 18
    scope.textContent = all.length > rows.length ? `top ${rows.length} of ${count(all.length, 'broker')}; ` : ''
    labels.replaceChildren(...rowLabels(rows.map(row => g.rows[row]), height))
    canvas.style.setProperty('height', `${height}px`)
    paint(canvas, g, rows, from, until)
    mark(canvas, g, rows, from, until)
    times.replaceChildren(axis(from, until))
    key.replaceChildren(legendOf(g))
  }
  return {element, close: every(draw), draw}
}

// chart is the load of one broker.
export function chart(id) {
  const canvas = el('canvas.chart', {role: 'img'}),
    times = el('div'),
    element = el('div', {}, canvas, times)
  async function update() {
    const g = await read('usage').catch(() => null),
      row = g ? g.rows.indexOf(id) : -1
    if (row < 0 || !element.isConnected) return
    const [from, until] = span(g),
      scale = devicePixelRatio || 1,
      w = (canvas.width = canvas.clientWidth * scale),
      h = (canvas.height = canvas.clientHeight * scale)
    const c = canvas.getContext('2d'),
      x = t => ((t - from) / (until - from)) * w
    let most = 0,
      when = ''
    for (let i = 0; i < g.width; i++) {
      const v = g.cell(row, i)
      if (v === undefined) continue
      if (v > most) [most, when] = [v, `, between ${clock(g.from[i])} and ${clock(g.until[i])}`]
      c.fillStyle = `rgb(${ramp(0.15 + 0.85 * v).join(' ')})`
      c.fillRect(x(g.from[i]), h * (1 - Math.min(1, v)), Math.max(1, x(g.until[i]) - x(g.from[i])), h)
    }
    canvas.setAttribute('aria-label', `Utilization over time, peak ${figure.usage(most)}`)
    times.replaceChildren(
      axis(from, until),
      el('p.dim', {}, `Utilization, 0 to 100%. Peak: ${figure.usage(most)}${when}.`),
    )
  }
  return {element, update, close() {}}
}
