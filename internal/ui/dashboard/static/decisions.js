// Decisions: what was decided and done, and why, from the decision log.
import {ask, brokerLink, bundleLink, clock, count, el, head, link, name, query, rate, upper} from './lib.js'
import {change} from './route.js'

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
            {},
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
            el('a', {href: link('decisions', '', {code})}, `All decisions with ${code}`),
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
    el('p', {}, el('strong', {}, 'Why: '), `${d.strategy}: ${d.why.text || d.why.code}`),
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
                  el('td', {}, m.source && brokerLink(m.source)),
                  el(
                    'td',
                    {},
                    m.destination
                      ? brokerLink(m.destination)
                      : m.action === 'split'
                        ? '(split)'
                        : 'chosen by Pulsar',
                  ),
                  el('td.n', {}, rate(m.throughput)),
                  el('td.n', {}, m.topics),
                  el('td', {}, m.canary && 'canary ', outcome(m)),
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
    field('code', 'Reason', 'GUARD_COOL_DOWN'),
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
  let limit = 100,
    cycle,
    closed

  function entry(e) {
    const when = el('time', {}, e.times > 1 ? `${clock(e.from)} to ${clock(e.to)}` : clock(e.to))
    const what = [upper(e.text), e.times > 1 && ` (${e.times} times)`, e.held && el('small.warn', {}, upper(e.held))]
    if (!e.cycle) return el('li.line', {}, when, el('div', {}, what))
    const inside = el('div'),
      box = el('details', {open: opened.has(String(e.cycle))}, el('summary', {}, what), inside)
    const load = () => {
      box.open ? opened.add(String(e.cycle)) : opened.delete(String(e.cycle))
      change({open: [...opened].join(',')})
      if (box.open && !inside.firstChild) show(inside, e.cycle)
    }
    if (box.open) show(inside, e.cycle)
    box.addEventListener('toggle', load)
    return el('li.line', {}, when, box)
  }

  const show = (where, n) =>
    ask(`decisions/${n}`).then(
      d => where.replaceChildren(detail(d)),
      err => where.replaceChildren(el('p.warn', {}, err.message)),
    )

  async function load() {
    try {
      const d = await ask('decisions?' + query({...asked, from, until, limit}))
      if (closed) return
      const lines = d.decisions.map(entry)
      for (const n of opened) {
        // a link to a cycle shows it, whatever was folded
        if (!d.decisions.some(e => String(e.cycle) === n)) {
          const inside = el('div')
          show(inside, n)
          lines.unshift(el('li.line', {}, el('time', {}, `cycle ${n}`), inside))
        }
      }
      list.replaceChildren(...lines)
      more.replaceChildren(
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
          : lines.length
            ? ''
            : 'No decisions match this filter.',
      )
    } catch (err) {
      more.replaceChildren(el('span.warn', {}, err.message))
    }
  }

  // save makes one file of what is shown, for whoever writes down what happened.
  async function save() {
    const style = await (await fetch('style.css')).text()
    const copy = list.cloneNode(true)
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
    update(n) {
      if (
        cycle === n.revision ||
        (cycle && (list.contains(document.activeElement) || list.querySelector('details[open]')))
      )
        return // somebody reads
      cycle = n.revision
      load()
    },
    close() {
      closed = true
    },
  }
}
