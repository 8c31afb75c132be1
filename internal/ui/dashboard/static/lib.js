// What all pages use: elements, figures, requests and links.

// plain shows characters that turn the text around them: a name could make a sentence say something else.
const plain = text => String(text).replace(/[\u202a-\u202e\u2066-\u2069]/g, '\ufffd')

/** @type {[RegExp, string][]} The commands for which the pages have a button, and what they say instead. */
const commands = [
  [/(?:[;:]|, then) run ballast (?:resume(?: first)?|approve [\w-]+)|; ballast undrain ends it/g, ''],
  [/run ballast approve [\w-]+/g, 'approve the plan'],
  [/ballast approve or discard/g, 'a review of the plan'],
  [/until ballast undrain \S*[^\s.]/g, 'until the drain is ended'],
  [/until ballast resume/g, 'until you resume'],
  [/ballast resume/g, '"Try again now"'],
  [/ballast pause/g, 'a pause'],
]

/**
 * Rewords a sentence of the server, which is written for a terminal. el does so for every text and title.
 * @param {string} [text]
 */
export const buttoned = (text = '') =>
  text.includes('ballast ') ? commands.reduce((s, [command, words]) => s.replace(command, words), text) : text

// el makes an element: el('a.name', {href}, 'text', child). What comes from the cluster is always text, never markup.
export function el(what, attributes, ...children) {
  const [tag, ...classes] = what.split('.')
  const e = document.createElement(tag || 'div')
  if (classes.length) e.className = classes.join(' ')
  for (const [name, value] of Object.entries(attributes || {})) {
    if (name.startsWith('on')) e[name] = value
    else if (name === 'style') for (const [k, v] of Object.entries(value)) e.style.setProperty(k, v)
    else if (value === true) e.setAttribute(name, '')
    else if (value !== false && value != null) e.setAttribute(name, name === 'title' ? buttoned(`${value}`) : value)
  }
  e.append(
    ...children
      .flat(Infinity)
      .filter(c => c != null && c !== false)
      .map(c => (c instanceof Node ? c : buttoned(plain(c)))),
  )
  return e
}

// rate writes bytes a second with two or three digits.
export function rate(x) {
  const units = ['B/s', 'kB/s', 'MB/s', 'GB/s', 'TB/s']
  let i = 0
  for (; x >= 999.5 && i < units.length - 1; i++) x /= 1000
  return `${x < 9.95 && i > 0 ? x.toFixed(1) : Math.round(x)} ${units[i]}`
}

export const percent = x => `${Math.round(100 * x)}%`
export const count = (n, what) => `${n.toLocaleString('en')} ${what}${n === 1 ? '' : 's'}`
export const number = x => (x < 10 ? x.toFixed(1) : Math.round(x).toLocaleString('en'))

// upper begins a sentence; a name at its beginning stays as it is.
export const upper = s => (/^[a-z]+[,:]? /.test(s) ? s.charAt(0).toUpperCase() + s.slice(1) : s)

let suffix = '' // what all brokers' names end with: it is cut where many of them stand
export const cut = s => {
  suffix = s || ''
}
export const short = id => (suffix && id.endsWith(suffix) ? id.slice(0, -suffix.length) : id)

// traffic and messages are what a broker or a bundle carries in a second, in and out.
export const traffic = b => b.traffic ?? (b.rates ? b.rates.msgThroughputIn + b.rates.msgThroughputOut : 0)
export const messages = b => b.messages ?? (b.rates ? b.rates.msgRateIn + b.rates.msgRateOut : 0)

/** @type {Error | undefined} The answer to a revoked login. Each further request would prompt for a password. */
let loggedOut

let skew = 0 // of the server's clock to ours, in ms

// present is the time by the server's clock, which is that of all figures; sync is told what it showed just now.
export const present = () => Date.now() + skew
export const sync = sent => {
  skew = sent - Date.now()
  loggedOut = undefined // the stream has been accepted
}

const day = ms => Math.floor(ms / 86400000)

// clock is a time of today, and of other days with the day. It is in UTC, like the times in the server's sentences.
export const clock = ms =>
  (day(ms) === day(present())
    ? ''
    : new Date(ms).toLocaleDateString('en-GB', {day: 'numeric', month: 'short', timeZone: 'UTC'}) + ' ') +
  new Date(ms).toLocaleTimeString('en-GB', {timeZone: 'UTC'})

// long is a time in seconds as people say it.
export const long = s => (s < 120 ? `${s}s` : s < 7200 ? `${Math.round(s / 60)}m` : `${Math.round(s / 3600)}h`)

// takes says how long moves take, given in ms.
export const takes = ms => (ms ? ` Estimated duration: ${long(Math.ceil(ms / 1000))}.` : '')

// name is something from the cluster: it keeps its direction to itself, and its whole text in the title.
export const name = (text, full = text) => el('bdi.name', {title: full}, text)

// link leads to a page; what is open besides stays in the address.
export function link(page, id, query = {}) {
  const here = new URLSearchParams(location.hash.split('?')[1]),
    q = new URLSearchParams()
  if (here.get('t')) q.set('t', here.get('t'))
  for (const [k, v] of Object.entries(query)) v == null || v === '' ? q.delete(k) : q.set(k, v)
  return `#/${page}${id ? '/' + encodeURIComponent(id) : ''}${q.size ? '?' + q : ''}`
}

export const brokerLink = (id, text = short(id)) => el('a', {href: link('brokers', id)}, name(text, id))
export const bundleLink = id => el('a', {href: link('bundles', id)}, name(id))

// ask gets a document, or sends one. An error says in words what was wrong.
export async function ask(path, body, signal) {
  if (loggedOut) throw loggedOut
  let response
  try {
    response = await fetch(
      'api/v1/' + path,
      body === undefined
        ? {signal}
        : {method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body), signal},
    )
  } catch (err) {
    if (err.name === 'AbortError') throw err
    throw new Error('Ballast is not responding.')
  }
  const text = await response.text()
  let document
  try {
    document = JSON.parse(text)
  } catch {
    document = {detail: text}
  }
  if (!response.ok) {
    const said = [document.detail, ...(document.errors || []).map(e => e.message)].filter(Boolean).join(': ')
    const err = Object.assign(new Error(said || response.statusText), {status: response.status, problem: document})
    if (response.status === 401) loggedOut = err
    throw err
  }
  return document
}

// query leaves out what is empty. A broker may have the short name that the pages show.
export function query(o) {
  const broker = o.broker && !o.broker.includes(':') ? o.broker + suffix : o.broker
  return new URLSearchParams(Object.entries({...o, broker}).filter(([, v]) => v != null && v !== '')).toString()
}

// ramp are the colours of a load, from nothing to full: one hue, in light and in dark.
const light = [
  [232, 238, 245],
  [168, 198, 224],
  [92, 142, 190],
  [44, 84, 140],
  [18, 28, 70],
]
const dark = [
  [32, 40, 52],
  [38, 70, 112],
  [58, 112, 176],
  [128, 176, 232],
  [232, 242, 255],
]
export const isDark = () => matchMedia('(prefers-color-scheme: dark)').matches
export function ramp(part) {
  const colours = isDark() ? dark : light
  const x = Math.min(3.999, Math.max(0, part * 4)),
    i = Math.floor(x),
    f = x - i
  return colours[i].map((v, k) => Math.round(v + (colours[i + 1][k] - v) * f))
}
export const shade = part => `rgb(${ramp(0.15 + 0.85 * Math.min(1, part)).join(' ')})`

/**
 * Says where a utilization comes from, and how old it is.
 * @param {string | undefined} source process, report or prediction
 * @param {number} [age] of the measurement, in ms
 * @param {number} [predicted] the utilization now, if the measurement predates moves
 */
export function origin(source, age = 0, predicted = 0) {
  if (predicted) return `measured before moves; about ${percent(predicted)} now`
  const ago = `${Math.round(Math.max(0, age) / 1000)}s ago`
  return {process: `measured ${ago}`, report: `reported ${ago}`, prediction: 'estimated after moves'}[source] ?? ''
}

// bars shows one bar per broker: its utilization against the limit or, without a limit, its traffic. A mark shows
// where a plan takes it. Only overloaded and delayed brokers are highlighted.
export function bars(brokers, limit) {
  const [now, then] = limit ? ['usage', 'usageAfter'] : ['load', 'after']
  const most = Math.max(1, ...brokers.map(b => Math.max(b[now] || 0, b[then] || 0)))
  const few = brokers.filter(b => b.trouble).length <= 3
  const at = x => `${Math.min(99.5, (100 * (x || 0)) / most)}%`
  return el(
    limit ? 'ul.bars.limit' : 'ul.bars',
    {style: {'--limit': at(limit)}},
    brokers.map(b =>
      el(
        b.trouble || b.absent ? 'li.gone' : b.overloaded || b.delay?.waitMillis ? 'li.hot' : 'li',
        {},
        b.id ? brokerLink(b.id, b.name) : name(b.name),
        el(
          'span.bar',
          {'aria-hidden': 'true'},
          el('i', {style: {width: at(b[now]), background: shade(b.usage || b.load / most / 2)}}),
          Math.abs((b[then] || 0) - (b[now] || 0)) > most / 50 && el('b', {style: {left: at(b[then])}}),
        ),
        el('span.n', {title: b.trouble},
          b.absent || (b.trouble ? 'unknown' : b.usage || limit ? percent(b.usage || 0) : '')),
        el('span.n.dim', {}, b.note ?? [rate(b.load), ' · ', b.draining ? 'drain active' : count(b.bundles, 'bundle')]),
        b.delay?.waitMillis > 0 && el('small.warn', {}, `Clients wait ${number(b.delay.waitMillis / 1000)}s`),
        b.trouble && few && el('small.warn', {}, upper(b.trouble)),
      ),
    ),
  )
}

// totals sums up groups of moves by source, highest traffic first.
const totals = groups =>
  [...Map.groupBy(groups, g => g.from)]
    .map(([from, to]) => {
      const sum = key => to.reduce((n, g) => n + g[key], 0)
      return {from, load: sum('load'), bundles: sum('bundles'), topics: sum('topics')}
    })
    .sort((a, b) => b.load - a.load)

// moves lists a plan by source. If groups is shortened, sources must give the totals.
export function moves(groups, sources = totals(groups)) {
  const why = groups.length && groups.every(g => g.why === groups[0].why) && groups[0].why
  return el(
    'ul.list',
    {},
    why && el('li', {}, upper(why)),
    sources.map(({from, load, bundles, topics}) => {
      const to = groups.filter(g => from && g.from === from).slice(0, 8)
      const rest = bundles - to.reduce((n, g) => n + g.bundles, 0)
      return el(
        'li',
        {},
        el('strong', {}, from ? [name(from), ' sheds '] : 'Other brokers shed ', count(bundles, 'bundle')),
        ` with ${rate(load)} and ${count(topics, 'topic')}`,
        to.length > 0 &&
          el(
            'small',
            {},
            'to ',
            to.map((g, i) => [i ? ', ' : '', g.to ? name(g.to) : 'brokers chosen by Pulsar', ` (${g.bundles})`]),
            rest > 0 && `, other brokers (${rest})`,
          ),
      )
    }),
  )
}

/**
 * Renders the planned moves and splits of a status document.
 * @param {{plan?: object[], sources?: object[], splits?: {bundle: string, broker: string, why: string}[],
 *   warnings?: {about: string, text: string, more?: number}[], blocked?: number, pause?: object}} now
 * @returns {HTMLElement[]}
 */
export function planned({plan, sources, splits, warnings, blocked, pause}) {
  const held = blocked && `${count(blocked, 'planned move')} cannot start: ` +
    (pause ? 'balancing is paused.' : 'a safety rule blocks them.')
  if (!plan && !splits) return [el('p.dim', {}, held || 'No moves are planned.')]
  const items = splits?.map(s =>
    el('li', {}, el('strong', {}, 'Split ', bundleLink(s.bundle)), ' on ', name(s.broker),
      el('small', {}, upper(s.why))),
  )
  const costs = warnings?.map(w =>
    el('li', {}, el('strong', {}, 'Warning: ', bundleLink(w.about)), w.more ? ` and ${w.more} more` : '',
      el('small.warn', {}, upper(w.text))),
  )
  return [plan && moves(plan, sources), ...[items, costs].map(x => x && el('ul.list', {}, x))].filter(Boolean)
}

// head is the head of a column; one of figures begins with a point.
export const head = text =>
  text[0] === '.' ? el('th.n', {scope: 'col'}, text.slice(1)) : el('th', {scope: 'col'}, text)
