// The frame of every page: what is the cluster, who leads, is it live; search, pause, keys. Everything that is open is in the address.
import {ask, brokerLink, bundleLink, cut, el, link, long, present, sync} from './lib.js'
import {place} from './route.js'
import {command} from './dialog.js'
import {say} from './send.js'
import * as now from './now.js'
import * as map from './map.js'
import * as decisions from './decisions.js'
import * as plan from './plan.js'
import * as brokers from './brokers.js'
import * as bundles from './bundles.js'
import * as incidents from './incidents.js'
import * as topics from './topics.js'

const $ = id => document.getElementById(id)
const pages = {now, map, decisions, plan, brokers, bundles, incidents, topics}
const found = {title: 'Search', open: search}

let latest // the newest document
let page // what is open: {update, reload, close}. update gets every document, and reload those with new load data

function open() {
  const at = place(),
    module = at.page === 'search' ? found : pages[at.page] || now
  page?.close?.()
  page = undefined
  $('view').replaceChildren()
  document.title = `${module.title} · Ballast`
  $('pages').replaceChildren(
    ...Object.entries(pages).map(([key, p]) =>
      el('a', {href: link(key), 'aria-current': p === module ? 'page' : null}, p.title),
    ),
  )
  page = module.open($('view'), at, {command, latest: () => latest, say})
  if (!latest) return
  page?.update?.(latest)
  page?.reload?.(latest)
}

const modes = {observe: 'observing', advise: 'dry run', govern: 'balancing'}
/** @param {{mode: string, leader?: string, instance?: string}} n */
const standby = n => n.mode === 'govern' && n.leader && n.leader !== n.instance

function draw(n) {
  if (latest?.build && n.build !== latest.build) return location.reload() // the program behind this page is another one
  for (const b of n.brokers) b.id = b.name + (n.suffix || '')
  const renewed = !latest || n.cycle !== latest.cycle || n.observed !== latest.observed
  latest = n
  cut(n.suffix)
  document.body.classList.toggle('read-only', !!n.readOnly)
  $('cluster').textContent = [
    n.cluster,
    n.loadManager && n.loadManager[0].toUpperCase() + n.loadManager.slice(1),
    n.pulsar && `Pulsar ${n.pulsar}`,
    n.readOnly && 'read-only',
  ]
    .filter(Boolean)
    .join(' · ')
  $('mode').textContent =
    ['paused', 'outage', 'frozen', 'blind'].includes(n.state) ? n.state
      : standby(n) ? 'standby' : n.mode === 'govern' && !n.leader ? 'no leader' : modes[n.mode]
  $('mode').className = `badge ${n.state}`
  $('mode').title = n.leader ? `Leader: ${n.leader}` : ''
  $('pause').hidden = n.readOnly || (n.mode !== 'govern' && !n.leader && !n.pause)
  $('pause').textContent = n.pause ? 'Resume moves' : 'Pause moves'
  page?.update?.(n)
  if (renewed) page?.reload?.(n)
}

const pause = () =>
  latest?.pause
    ? command('resume')
    : command('pause', {
        title: 'Pause balancing?',
        label: 'Pause',
        needed: false,
        text: el(
          'p',
          {},
          'No automatic moves start until you resume. ' +
            'In-flight moves complete, and manual operations (drain, move, unload, split) still run.',
        ),
      })
$('pause').onclick = pause

$('search').onsubmit = e => {
  e.preventDefault()
  const text = $('q').value.trim()
  if (/^\d+$/.test(text)) location.hash = link('decisions', '', {open: text})
  else if (text) location.hash = link('search', '', {q: text})
}

function search(view, at) {
  const list = el('ul.list', {})
  view.replaceChildren(el('h1', {}, 'Search results: ', el('bdi', {}, at.query.get('q') || '')), list)
  const text = at.query.get('q') || ' '
  const incident = ask(`incidents/${encodeURIComponent(text)}`).catch(() => null)
  ask('search?' + new URLSearchParams({q: text})).then(
    async all => {
      if ((await incident)?.id && list.isConnected) return location.replace(link('incidents', text))
      const missing = (latest?.missing ?? []).filter(m => m.broker.toLowerCase().includes(text.toLowerCase()))
      all.unshift(...missing.map(m => ({kind: 'broker', name: m.broker, about: 'missing broker'})))
      const only = all.length === 1 && all[0]
      const go = () => location.replace(link(only.kind + 's', only.name))
      if (only.kind === 'broker' || only.name === text) return go() // no need to read all topics
      list.replaceChildren(
        ...all.map(f =>
          el(
            'li',
            {},
            f.kind === 'broker' ? brokerLink(f.name) : bundleLink(f.name),
            el('small', {}, f.about || f.kind),
          ),
        ),
      )
      const waiting = list.appendChild(el('li.dim', {}, 'Searching topics…'))
      const more = (await Promise.all([topics.found(text), incidents.naming(text)])).flat()
      if (!list.isConnected) return
      if (only && !more.length && only.name.includes(text)) return go()
      waiting.replaceWith(...more)
      if (only && !more.length) list.before(el('p', {}, 'No loaded topic matches.'))
      if (list.children.length) return
      list.replaceWith(el('p', {}, 'No broker, bundle, topic, client or incident matches.'))
    },
    err => {
      list.replaceChildren(el('li.warn', {}, err.message))
      if (err.status === 503) setTimeout(() => list.isConnected && search(view, at), 1000)
    },
  )
}

addEventListener('keydown', e => {
  if (e.ctrlKey || e.metaKey || e.altKey || e.target.closest('input, select, textarea, dialog')) return
  const key = Object.keys(pages)[e.key - 1]
  if (key) location.hash = link(key)
  else if (e.key === '/') $('q').focus()
  else if (e.key === '?') $('keys').showModal()
  else if (e.key === 'p' && !$('pause').hidden) pause()
  else return
  e.preventDefault()
})

addEventListener('hashchange', () => {
  const zooming = document.activeElement.matches('canvas')
  say('')
  open()
  const focused = (zooming && $('view').querySelector('canvas[tabindex]')) || $('view')
  focused.focus({preventScroll: true})
  scrollTo(0, 0)
})
open()

// Live: the server sends a document whenever it has changed. Its age is counted by the server's clock.
let heard = 0,
  state = 'connecting', // or live, lost, refused
  events

function listen() {
  events?.close()
  if (document.hidden) return
  events = new EventSource('api/v1/events')
  events.addEventListener('now', e => {
    const n = JSON.parse(e.data)
    heard = Date.now()
    if (state === 'lost' || state === 'refused') say('')
    state = 'live'
    sync(n.sent)
    draw(n)
    tell()
  })
  events.onerror = () => {
    state = 'lost'
    tell()
    if (events.readyState === EventSource.CLOSED) again() // else the browser connects again by itself
  }
}
listen()

// A browser has six connections to a server, for all its tabs: those that nobody sees must leave them to the others.
document.addEventListener('visibilitychange', () => {
  if (document.hidden && state === 'live') state = 'connecting'
  listen()
})

// again waits until Ballast answers, as behind a proxy that answers in its place. Who may not see it is told so once.
const again = () =>
  ask('now').then(listen, err => {
    say(err.message, true)
    if (err.status < 500) state = 'refused'
    else setTimeout(again, 3000)
    tell()
  })

function tell() {
  const age = Math.max(0, Math.round((present() - (latest?.observed || 0)) / 1000)),
    live = state === 'live'
  $('live').textContent =
    state === 'refused'
      ? 'not live: reload the page'
      : !latest
        ? 'connecting'
        : !live
          ? `${long(Math.round((Date.now() - heard) / 1000))} old, reconnecting`
          : latest.at && age > 60
            ? `live, last update ${long(age)} ago`
            : 'live'
  $('live').className = live && (!latest.at || age < 120 + (latest.interval || 0) / 500) ? '' : 'warn'
}
setInterval(tell, 1000)
