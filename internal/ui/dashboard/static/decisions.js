// Decisions: what was decided and done, and why, from the decision log.
import {ask, brokerLink, bundleLink, clock, count, el, head, link, name, query, rate, upper} from './lib.js'
import {change} from './route.js'
import {show} from './show.js'

export const title = 'Decisions'

const results = {
  done: 'done',
  elsewhere: 'assigned to another broker',
  refused: 'refused',
  failed: 'failed',
  'timed-out': 'timed out',
  skipped: 'skipped',
  unknown: 'unknown',
}

// outcome says what came of a move.
const outcome = m =>
  m.held
    ? el('span.warn', {}, 'blocked: ', m.held.text || m.held.code)
    : m.result
      ? `${results[m.result]}${m.owner ? ': ' + m.owner : ''}${m.millis ? `, ${(m.millis / 1000).toFixed(1)}s` : ''}`
      : 'not started'

// passed are bundles and brokers that were looked at, by the reason why they were passed over.
function passed(list, more) {
  const codes = Map.groupBy(list, p => p.why.code)
  return [
    el('h2', {}, `Considered and skipped: ${list.length + (more || 0)}`),
    el(
      'ul.list',
      {},
      [...codes].map(([code, all]) =>
        el(
          'li',
          {},
          el(
            'details',
            {'data-key': code},
            el('summary', {}, `${all[0].why.text || code}${all.length > 1 ? ` (and ${all.length - 1} more)` : ''}`),
            el(
              'ul',
              {},
              all
                .slice(0, 50)
                .map(p =>
                  el(
                    'li',
                    {},
                    p.bundle && bundleLink(p.bundle),
                    ' ',
                    p.broker && brokerLink(p.broker),
                    ' ',
                    p.why.text || '',
                  ),
                ),
            ),
            el('a', {href: link('decisions', '', {code})}, 'All decisions with this reason'),
          ),
        ),
      ),
    ),
  ]
}

// compared are the brokers that a plan chose from, with the figure that it compared.
const compared = brokers =>
  el(
    'details',
    {open: brokers.length <= 12},
    el('summary', {}, `${count(brokers.length, 'broker')} compared, by load relative to fair share`),
    el(
      'table.compared',
      {},
      el('thead', {}, el('tr', {}, ['Broker', '.Before', '.After', 'Change'].map(head))),
      el(
        'tbody',
        {},
        brokers.map(b =>
          el(
            'tr',
            {},
            el('td', {}, brokerLink(b.broker)),
            el('td.n', {}, `${(b.before / 100).toFixed(2)}x`),
            el('td.n', {}, `${(b.after / 100).toFixed(2)}x`),
            el(
              'td',
              {},
              [b.gives && `sheds ${count(b.gives, 'bundle')}`, b.takes && `receives ${count(b.takes, 'bundle')}`]
                .filter(Boolean)
                .join(', ') || 'none',
            ),
          ),
        ),
      ),
    ),
  )

export function detail(d) {
  return el(
    'div.detail',
    {},
    el('p', {}, el('strong', {}, 'Why: '), upper(d.why.text || d.why.code || 'an operator asked for it')),
    d.brokers ? compared(d.brokers) : '',
    d.each.length
      ? el(
          'div.wide',
          {tabindex: '0', role: 'region', 'aria-label': `Moves of cycle ${d.cycle}`},
          el(
            'table',
            {},
            el(
              'thead',
              {},
              el('tr', {}, ['Bundle', 'From', 'To', '.Traffic', '.Topics', 'Outcome'].map(head)),
            ),
            el(
              'tbody',
              {},
              d.each.map(m =>
                el(
                  'tr',
                  {},
                  el(
                    'td',
                    {},
                    bundleLink(m.bundle),
                    el('small', {}, upper(m.why.text || m.why.code)),
                    m.warnings?.map(w => el('small.warn', {}, upper(w.text || w.code))),
                  ),
                  el('td', {'data-label': 'From'}, m.source && brokerLink(m.source)),
                  el(
                    'td',
                    {'data-label': 'To'},
                    m.destination
                      ? brokerLink(m.destination)
                      : m.action === 'split'
                        ? '(split)'
                        : 'chosen by Pulsar',
                  ),
                  el('td.n', {}, rate(m.throughput)),
                  el('td.n', {'data-label': 'Topics'}, m.topics),
                  el('td', {}, m.canary && 'trial move, ', outcome(m)),
                ),
              ),
            ),
          ),
        )
      : '',
    d.passed ? passed(d.passed, d.more) : '',
  )
}

export function open(view, at) {
  const asked = Object.fromEntries(['broker', 'bundle', 'code'].map(k => [k, at.query.get(k) || '']))
  const [from, until] = (at.query.get('t') || '').split('-')
  const list = el('ul.list'),
    more = el('p')
  const field = (key, label, hint) =>
    el('label', {}, label, el('input', {name: key, value: asked[key], placeholder: hint, maxlength: 1000}))
  const form = el(
    'form.filter',
    {
      onsubmit: e => {
        e.preventDefault()
        location.hash = link('decisions', '', Object.fromEntries(new FormData(form)))
      },
    },
    field('broker', 'Broker', 'host:8080'),
    field('bundle', 'Bundle', 'tenant/namespace/0x…'),
    field('code', 'Reason', 'any words, or a code'),
    el('button', {}, 'Filter'),
    el('button', {type: 'button', onclick: save}, 'Save as HTML'),
    el(
      'a',
      {href: 'api/v1/decisions?' + query({...asked, from, until, limit: 1000}), download: 'ballast-decisions.json'},
      'Save as JSON',
    ),
  )
  view.append(
    el('h1', {}, 'Decisions'),
    form,
    from
      ? el(
          'p',
          {},
          `From ${clock(+from)} to ${clock(+until)}. `,
          el('a', {href: link('decisions', '', {...asked, t: ''})}, 'Clear time range'),
        )
      : '',
    list,
    more,
  )
  const opened = new Set((at.query.get('open') || '').split(',').filter(Boolean))
  const details = new Map() // by cycle: the answer about an entry, or its error
  let limit = 100,
    entries = [],
    closed

  const read = cycle => ask(`decisions/${cycle}`).catch(err => err).then(d => details.set(String(cycle), d))

  function inside(cycle) {
    const d = details.get(String(cycle))
    return el('div', {}, d instanceof Error ? el('p.warn', {}, d.message) : d && detail(d))
  }

  function entry(e) {
    const when = el('time', {}, e.times > 1 ? `${clock(e.from)} to ${clock(e.to)}` : clock(e.to))
    const what = [upper(e.text), e.times > 1 && ` (${e.times} times)`,
      e.held && el('small.warn', {}, upper(e.held))]
    if (!e.cycle) return el('li.line', {}, when, el('div', {}, what))
    const cycle = String(e.cycle)
    async function ontoggle({currentTarget: {open}}) {
      if (open === opened.has(cycle)) return
      open ? opened.add(cycle) : opened.delete(cycle)
      change({open: [...opened].join(',')})
      if (open) await read(cycle).then(draw)
    }
    return el('li.line', {}, when,
      el('details', {'data-key': cycle, open: opened.has(cycle), ontoggle}, el('summary', {}, what), inside(cycle)))
  }

  // lines has the entries, after the opened cycles that have none of their own.
  const lines = () => [
    ...[...opened].filter(cycle => !entries.some(e => String(e.cycle) === cycle))
      .map(cycle => el('li.line', {'data-key': cycle}, el('time', {}, `No. ${cycle}`), inside(cycle))),
    ...entries.map(entry),
  ]
  const draw = () => show(list, ...lines())

  async function load() {
    try {
      const page = ask('decisions?' + query({...asked, from, until, limit}))
      const [d] = await Promise.all([page, ...[...opened].map(read)])
      if (closed) return
      entries = d.decisions
      draw()
      show(more,
        d.more
          ? el(
              'button',
              {
                type: 'button',
                onclick: () => {
                  limit = Math.min(1000, limit * 3)
                  load()
                },
              },
              'Show older',
            )
          : list.firstChild
            ? ''
            : 'No decisions match this filter.',
      )
    } catch (err) {
      show(more, el('span.warn', {}, err.message))
    }
  }

  // save makes one file of what is shown, for whoever writes down what happened.
  async function save() {
    const style = await (await fetch('style.css')).text()
    for (const e of entries) if (e.cycle) await read(e.cycle)
    const copy = el('ul.list', {}, lines())
    copy.querySelectorAll('a').forEach(a => a.replaceWith(...a.childNodes))
    const page = el(
      'html',
      {lang: 'en'},
      el('head', {}, el('meta', {charset: 'utf-8'}), el('title', {}, 'Ballast decisions'), el('style', {}, style)),
      el('body', {}, el('main', {}, el('h1', {}, `Ballast decisions, ${new Date().toISOString()}`), copy)),
    )
    const url = URL.createObjectURL(new Blob(['<!doctype html>' + page.outerHTML], {type: 'text/html'}))
    el('a', {href: url, download: 'ballast-decisions.html'}).click()
    setTimeout(() => URL.revokeObjectURL(url), 1000)
  }

  return {
    reload: load,
    close() {
      closed = true
    },
  }
}
