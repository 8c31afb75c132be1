// Map: brokers from top to bottom, or the bundles of one; time from left to right, load as colour.
import {ask, brokerLink, bundleLink, clock, count, el, head, link, name, query, rate, short} from './lib.js'
import {change} from './route.js'
import {axis, figure, legendOf, mark, order, paint, read, span} from './heat.js'
import {minLabelHeight, rowLabels} from './legend.js'
import {show} from './show.js'

export const title = 'Map'

export function open(view, at) {
  const broker = at.id // whose bundles are shown; of all brokers '' is
  let measure = broker ? 'throughput' : at.query.get('measure') || 'usage',
    by = at.query.get('sort') || 'load',
    g,
    rows = []
  const shown = () => ({measure: broker ? '' : measure, sort: by})
  const rowLink = broker ? bundleLink : brokerLink
  // inside opens the row where the cursor is: a broker's bundles over time, or the bundle.
  const inside = () => {
    if (rows[y]) location.hash = link(broker ? 'bundles' : 'map', g.rows[rows[y]])
  }
  const asked = (at.query.get('t') || '').split('-').map(Number)
  const choose = (label, key, options, value, f) =>
    el(
      'label',
      {},
      label,
      el(
        'select',
        {
          onchange: e => {
            f(e.target.value)
            change({[key]: e.target.value})
          },
        },
        Object.entries(options).map(([k, v]) => el('option', {value: k, selected: k === value}, v)),
      ),
    )
  const canvas = el('canvas.map', {
    tabindex: '0',
    role: 'application',
    'aria-label': broker
      ? 'Traffic of the bundles over time. Arrows move, Enter opens the bundle'
      : 'Load of the brokers over time. Arrows move, Enter opens the bundles of the broker',
    'aria-describedby': 'spot',
  })
  const cursor = el('div.cursor', {hidden: true}),
    spot = el('p#spot', {'aria-live': 'polite'}),
    heavy = el('p.heavy'),
    names = el('div.names', {'aria-hidden': 'true'}),
    times = el('div'),
    key = el('div'),
    cells = el('div.wide', {
      tabindex: '0',
      role: 'region',
      'aria-label': broker ? 'Traffic of the bundles' : 'Load of the brokers',
    }),
    table = el('details', {ontoggle: () => g && list()}, el('summary', {}, 'As a table'), cells)
  spot.id = 'spot'
  view.append(
    el('h1', {}, broker ? ['Bundles of ', brokerLink(broker), ' over time'] : 'Map'),
    el(
      'form.filter',
      {onsubmit: e => e.preventDefault()},
      !broker &&
        choose(
          'Show',
          'measure',
          {usage: 'utilization', throughput: 'traffic', messages: 'messages',
            latency: 'publish latency (99th percentile)'},
          measure,
          v => {
            measure = v
            spot.textContent = ''
            load()
          },
        ),
      choose(
        'Sort by',
        'sort',
        {load: 'current load', name: 'name', ...(!broker && {domain: 'zone'})},
        by,
        v => {
          by = v
          draw()
        },
      ),
      broker && el('a', {href: link('map')}, 'All brokers'),
      asked[1]
        ? el('a', {href: link('map', broker, {t: '', ...shown()})}, 'Reset zoom')
        : el('span.dim', {}, 'Click to pin a cell, drag to zoom in.'),
    ),
    spot,
    heavy,
    key,
    el('div.mapped', {}, names, el('div.over', {}, canvas, cursor, times)),
    table,
  )
  let from,
    until,
    x = 0,
    y = 0,
    drag,
    held, // a click holds the place, so that the pointer can leave for a link
    told, // of which place the bundles are shown, or asked for
    timer

  async function load() {
    try {
      g = await read(measure, asked[1] ? asked[0] : 0, asked[1] || 0, broker)
    } catch (err) {
      spot.textContent = err.message
      return
    }
    if (canvas.isConnected) draw()
  }

  const domain = row => (by === 'domain' && g.domains?.[row] ? ` in ${g.domains[row]}` : '')

  function draw() {
    if (!g) return
    ;[from, until] = asked[1] ? asked : span(g)
    rows = order(g, by)
    const least = rows.length <= 120 ? minLabelHeight : 1 // up to that many, every row has its own label
    const height = Math.min(28, Math.max(least, 620 / Math.max(1, rows.length))) * rows.length
    canvas.style.setProperty('height', `${height}px`)
    show(names, ...rowLabels(rows.map(r => g.rows[r]), height, i => domain(rows[i])))
    show(key, rows.length ? legendOf(g) : '')
    paint(canvas, g, rows, from, until)
    mark(canvas, g, rows, from, until)
    show(times, axis(from, until))
    if (cursor.hidden)
      spot.textContent = rows.length
        ? broker
          ? `${count(rows.length, 'bundle')}: those it owns now, ` +
            `and its share of the cluster's busiest in the last hour.`
          : `${count(rows.length, 'broker')}; hover over one to see its load, double-click to see its bundles.` +
            `${by === 'domain' && !g.domains ? ' The cluster has no zones.' : ''}`
        : broker
          ? 'This broker owned none of the busiest bundles in this period. Bundle history covers one hour.'
          : measure === 'latency'
            ? 'No publish latency was measured in this period.'
            : 'No history yet. The first sample takes a minute.'
    list()
  }

  // list is the table, which exists while it is open.
  function list() {
    if (!table.open) return
    show(cells,
      el(
        'table.grid',
        {},
        el(
          'thead',
          {},
          el(
            'tr',
            {},
            [broker ? 'Bundle' : 'Broker', '.Now', '.Peak', ...(broker ? [] : ['Over time'])].map(head),
          ),
        ),
        el(
          'tbody',
          {},
          rows.slice(0, 1000).map(r => {
            const id = g.rows[r],
              last = g.last(r)
            return el(
              'tr',
              {},
              el('td', {}, rowLink(id)),
              el('td.n', {}, last === undefined ? '-' : figure[measure](last)),
              el('td.n', {}, figure[measure](g.peak(r))),
              !broker &&
                el(
                  'td',
                  {},
                  el('a', {href: link('map', id), 'aria-label': `Bundles of ${short(id)} over time`}, 'bundles'),
                ),
            )
          }),
        ),
      ),
    )
  }

  // point says what is at a place of the canvas, given in columns and rows.
  function point() {
    if (!rows.length) return
    x = Math.max(0, Math.min(g.width - 1, x))
    y = Math.max(0, Math.min(rows.length - 1, y))
    const v = g.cell(rows[y], x),
      id = g.rows[rows[y]]
    const done = g.marks.filter(m => m.at >= g.from[x] && m.at < g.until[x] && (!m.row || m.row === id))
    show(spot,
      el('strong', {}, broker ? bundleLink(id) : name(id)),
      domain(rows[y]),
      ` at ${clock(g.from[x])}: ` +
        (v === undefined ? (broker ? 'on another broker, or not among the busiest' : 'no data') : figure[measure](v)),
      ...done
        .slice(0, 3)
        .map(m => [
          ' · ',
          m.cycle
            ? el(
                'a',
                {href: link('decisions', '', {open: m.cycle})},
                broker ? {gave: 'moved away', took: 'moved here'}[m.what]
                  : `${{gave: 'shed', took: 'received'}[m.what]} ${count(m.count, 'bundle')}`,
              )
            : m.text,
        ])
        .flat(),
    )
    const left = ((g.from[x] - from) / (until - from)) * canvas.clientWidth
    for (const [k, px] of Object.entries({
      left: Math.max(0, left),
      width: Math.max(4, ((g.until[x] - g.from[x]) / (until - from)) * canvas.clientWidth),
      top: (y * canvas.clientHeight) / rows.length,
      height: Math.max(4, canvas.clientHeight / rows.length),
    }))
      cursor.style.setProperty(k, `${px}px`)
    cursor.hidden = false
    if (!broker) carried(id)
  }

  // carried shows the heaviest bundles of a broker in the minute at which a column ends.
  function carried(id) {
    const at = Math.min(g.until[x], until) - 1,
      mine = `${id} ${at}`
    if (mine === told) return
    told = mine
    clearTimeout(timer)
    timer = setTimeout(async () => {
      const d = await ask('heaviest?' + query({broker: id, at})).catch(() => null)
      if (mine !== told || !d) return
      const then = d.at >= g.from[x] && d.at < g.until[x]
      show(heavy,
        d.bundles.length ? `Busiest bundles ${then ? 'then' : 'now'}: ` : 'It owns none of the busiest bundles. ',
        ...d.bundles.map(b => [bundleLink(b.bundle), ` ${rate(b.throughput)} · `]).flat(),
        el('a', {href: link('map', id)}, 'bundle history'),
      )
    }, 120)
  }

  const time = e => from + ((e.clientX - canvas.getBoundingClientRect().left) / canvas.clientWidth) * (until - from)
  const place = e => {
    const t = time(e)
    x = g.from.findLastIndex(f => f <= t)
    y = Math.floor(((e.clientY - canvas.getBoundingClientRect().top) / canvas.clientHeight) * rows.length)
    point()
  }
  canvas.onpointermove = e => {
    if (g && !held) place(e)
  }
  canvas.onpointerdown = e => {
    drag = time(e)
    canvas.setPointerCapture(e.pointerId)
  }
  canvas.onpointerup = e => {
    const [a, b] = [drag, time(e)].sort((a, b) => a - b).map(Math.round)
    if (b - a > (until - from) / 50) location.hash = link('map', broker, {t: `${a}-${b}`, ...shown()})
    else if (g) {
      held = !held
      cursor.classList.toggle('held', held)
      place(e)
    }
  }
  canvas.ondblclick = () => {
    inside()
  }
  canvas.onkeydown = e => {
    if (!g) return
    const step = {ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1]}[e.key]
    if (step) [x, y] = [x + step[0], y + step[1]]
    else if (e.key === 'Enter') return inside()
    else if (e.key === '+' || e.key === '-') {
      const half = (until - from) * (e.key === '+' ? 0.25 : 1),
        middle = g.from[x] ?? until
      return void (location.hash = link('map', broker, {
        t: `${Math.round(middle - half)}-${Math.round(middle + half)}`,
        ...shown(),
      }))
    } else return
    e.preventDefault()
    point()
  }
  const resized = new ResizeObserver(() => draw())
  resized.observe(view)
  return {
    reload: load,
    close() {
      clearTimeout(timer)
      resized.disconnect()
    },
  }
}
