// Bundles: a table of which only the rows in sight exist, and one bundle with its story.
import {
  ask,
  brokerLink,
  bundleLink,
  clock,
  count,
  el,
  head,
  link,
  long,
  messages,
  name,
  number,
  present,
  query,
  rate,
  short,
  traffic,
} from './lib.js'
import {change} from './route.js'
import {canReceive, tell} from './brokers.js'
import {rows} from './rows.js'
import {show} from './show.js'

export const title = 'Bundles'

const step = 100 // rows a request
const sorts = {throughput: 'traffic', rate: 'messages', topics: 'topics', name: 'name', owner: 'broker'}

// moved and held say when a bundle moved last, and until when it stays for now.
const moved = b => b.moved && `${ago(b)}, from ${source(b)}`
const ago = b => `${long(Math.max(0, Math.round((present() - b.moved) / 1000)))} ago`
const source = b => short(b.movedFrom || 'no owner')
const held = b => b.heldUntil > present() && clock(b.heldUntil)

export const open = (view, at, frame) => (at.id ? one(view, at.id, frame) : all(view, at, frame))

/**
 * Says why a broker is not preselected as a destination, or is empty.
 * @param {{delay?: {state?: string}, overloaded?: boolean, ownedBundles?: number}} b
 */
function doubt({delay, overloaded, ownedBundles}) {
  if (!delay) return 'no recent probe'
  if (delay.state) return 'slow'
  if (overloaded) return 'overloaded'
  return ownedBundles ? '' : 'no clients yet'
}

// actions are the buttons that do something to a bundle; done is called after one was carried out.
function actions(b, frame, done) {
  if (!b.owner) return []
  const topics = count(b.topics ?? 0, 'topic')
  const on = {bundle: b.bundle, broker: b.owner}
  const reconnect = `Clients of its ${topics} reconnect once.`
  const start = {
    async Move() {
      const to = el('select', {id: 'to', required: true})
      try {
        const d = await ask('brokers')
        const others = d.brokers.filter(x => x.broker !== b.owner && canReceive(x, d.drains))
          .sort((x, y) => !!doubt(x) - !!doubt(y) || traffic(x) - traffic(y))
        if (others.length && doubt(others[0])) to.append(el('option', {value: ''}, 'Choose a broker'))
        to.append(...others.map(x =>
          el('option', {value: x.broker}, [short(x.broker), rate(traffic(x)), doubt(x)].filter(Boolean).join(', '))))
      } catch (err) {
        return frame.say(err.message, true)
      }
      if (!to.length) return frame.say('No other broker is healthy, reporting its load and not draining.', true)
      return frame.command('move', {
        title: `Move ${b.bundle}?`,
        label: 'Move',
        text: [el('p', {}, `It leaves ${short(b.owner)}. ${reconnect}`),
          el('label', {for: 'to'}, 'Destination broker'), to],
        choice: () => ({to: to.value}),
        ...on,
      })
    },
    Unload: () =>
      frame.command('unload', {
        title: `Unload ${b.bundle}?`,
        label: 'Unload',
        text: el('p', {}, `It leaves ${short(b.owner)}, and Pulsar chooses the new owner. ${reconnect}`),
        ...on,
      }),
    Split: () =>
      frame.command('split', {
        title: `Split ${b.bundle}?`,
        label: 'Split',
        text: [
          b.topics < 2
            ? el('p.warn', {}, `It has ${topics}. A split cannot divide a topic, so it will not spread the load.`)
            : el('p', {}, `Its ${topics} are divided between two bundles, which stay on ${short(b.owner)}.`),
          el('p', {}, 'A split cannot be undone.'),
        ],
        ...on,
      }),
  }
  // The Simple load manager ignores where a bundle shall go.
  const names = frame.latest()?.loadManager?.toLowerCase() === 'simple' ? ['Unload', 'Split'] : Object.keys(start)
  return names.map(what => [
    el(
      'button.changes',
      {
        type: 'button',
        'aria-label': `${what} ${b.bundle}`,
        onclick: async () => {
          if (await start[what]()) done()
        },
      },
      what,
    ),
    ' ',
  ])
}

function all(view, at, frame) {
  const asked = {
    search: at.query.get('search') || '',
    broker: at.query.get('broker') || '',
    sort: at.query.get('sort') || 'throughput',
  }
  const total = el('p', {role: 'status'})
  const form = el(
    'form.filter',
    {
      onsubmit: e => {
        e.preventDefault()
        begin()
      },
      oninput: () => {
        clearTimeout(timer)
        timer = setTimeout(begin, 200)
      },
    },
    el('label', {}, 'Name or topic', el('input', {name: 'search', value: asked.search, maxlength: 1000})),
    el(
      'label',
      {},
      'On broker',
      el('input', {name: 'broker', value: asked.broker, maxlength: 300, placeholder: 'host:8080'}),
    ),
    el(
      'label',
      {},
      'Sort by',
      el(
        'select',
        {name: 'sort'},
        Object.entries(sorts).map(([k, v]) => el('option', {value: k, selected: k === asked.sort}, v)),
      ),
    ),
  )
  const table = rows('Bundles', i => {
    const p = Math.floor(i / step)
    if (!parts.has(p)) part(p)
    const b = parts.get(p)?.[i % step]
    return (
      b && [
        el('td', {}, bundleLink(b.bundle)),
        el('td', {}, b.owner ? brokerLink(b.owner) : 'unassigned'),
        el('td.n', {}, b.rates ? rate(traffic(b)) : '-'),
        el('td.n', {}, b.rates ? number(messages(b)) : '-'),
        el('td.n', {}, b.topics ?? '-'),
        el('td', {}, b.moved && [`${ago(b)}, from `, name(source(b))]),
        el('td', {title: held(b) && b.heldWhy}, held(b)),
        el('td.do', {}, actions(b, frame, again)),
      ]
    )
  })
  table.head.append(...['Bundle', 'Broker', '.Traffic', '.Msg/s', '.Topics',
    'Last move', 'Cooldown', 'Actions'].map(head))
  table.box.classList.add('many')
  view.append(el('h1', {}, 'Bundles'), form, total, table.box)
  let parts = new Map(),
    before = parts, // what is shown until there is something newer
    timer,
    turn = 0

  function begin() {
    Object.assign(asked, Object.fromEntries(new FormData(form)))
    change({...asked, sort: asked.sort === 'throughput' ? '' : asked.sort})
    table.box.scrollTop = 0
    parts = new Map()
    again()
  }

  function again() {
    before = parts
    parts = new Map()
    turn++
    table.draw()
  }

  async function part(i) {
    const mine = turn
    parts.set(i, before.get(i) || [])
    try {
      const d = await ask('bundles?' + query({...asked, offset: i * step, limit: step}))
      if (mine !== turn) return
      parts.set(i, d.bundles)
      total.textContent = count(d.total, 'bundle')
      table.draw(d.total)
    } catch (err) {
      total.textContent = err.message
    }
  }

  table.draw()
  return {reload: again, close: () => clearTimeout(timer)}
}

/**
 * Finds the bundles that a split has made of one.
 * @param {string} id
 * @returns {Promise<string[]>} Empty if there are none, or if they cannot be read.
 */
async function partsOf(id) {
  const range = bundle => bundle.match(/^(.*\/)(0x[0-9a-f]{8})_(0x[0-9a-f]{8})$/)?.slice(1) ?? []
  const [namespace, lower, upper] = range(id)
  if (!namespace) return []
  const d = await ask('bundles?' + query({search: namespace + '0x', sort: 'name', limit: 1000})).catch(() => null)
  return (d?.bundles ?? []).map(b => b.bundle).filter(bundle => {
    const [of, from, to] = range(bundle)
    return of === namespace && from >= lower && to <= upper
  })
}

function one(view, id, frame) {
  const facts = el('p'),
    act = el('p'),
    story = el('div')
  view.append(
    el('h1', {}, name(id)),
    facts,
    act,
    el('p', {}, el('a', {href: link('decisions', '', {bundle: id})}, 'Related decisions'), ' · ',
      el('a', {href: link('topics', '', {bundle: id})}, 'Its topics')),
    story,
  )
  const look = () => {
    ask('bundles?' + query({search: id, limit: 1})).then(
      async d => {
        const b = d.bundles.find(b => b.bundle === id)
        const parts = b ? [] : await partsOf(id)
        show(facts,
          el(
            'span',
            {},
            b
              ? [
                  'On ',
                  b.owner ? brokerLink(b.owner) : 'no broker',
                  b.rates
                    ? `, with ${rate(traffic(b))} and ${count(b.topics ?? 0, 'topic')}.`
                    : '; its traffic is unknown.',
                  moved(b) && ` It moved ${moved(b)}.`,
                  held(b) && ` It is in cooldown until ${held(b)}: ${b.heldWhy}.`,
                ]
              : parts.length
                ? ['This bundle was split into ', parts.map((part, i) => [i ? ', ' : '', bundleLink(part)]), '.']
                : 'This bundle does not exist. It may have been split, or its namespace deleted.',
          ),
        )
        show(act, ...(b ? actions(b, frame, look).flat() : []))
      },
      err => {
        facts.textContent = err.message
      },
    )
    tell(story, id)
  }
  return {reload: look}
}
