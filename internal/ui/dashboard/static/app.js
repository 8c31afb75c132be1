// The frame of every page: what is the cluster, who leads, is it live; search, pause, keys. Everything that is open is in the address.
import {ask, brokerLink, bundleLink, cut, el, link, long, present, sync} from './lib.js'
import * as now from './now.js'
import * as map from './map.js'
import * as decisions from './decisions.js'
import * as plan from './plan.js'
import * as brokers from './brokers.js'
import * as bundles from './bundles.js'

const $ = id => document.getElementById(id)
const pages = {now, map, decisions, plan, brokers, bundles}
const found = {title: 'Search', open: search}

let latest // the newest document
let page // what is open: {update, close}

// place is what the address says: #/page/id?query
function place() {
  const [path, query] = (location.hash.slice(2) || 'now').split('?')
  const [first, id] = path.split('/')
  let what = ''
  try {
    what = decodeURIComponent(id || '')
  } catch {
    /* an address that was cut */
  }
  return {page: first, id: what, query: new URLSearchParams(query)}
}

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
  if (latest) page?.update?.(latest)
}

// change puts something else into the query of the address, without a new step in the browser's history.
export function change(values) {
  const at = place()
  for (const [k, v] of Object.entries(values)) v == null || v === '' ? at.query.delete(k) : at.query.set(k, v)
  const query = at.query.toString()
  history.replaceState(
    null,
    '',
    `#/${at.page}${at.id ? '/' + encodeURIComponent(at.id) : ''}${query ? '?' + query : ''}`,
  )
}

const modes = {observe: 'observing', advise: 'advising', govern: 'balancing'}

function draw(n) {
  if (latest?.build && n.build !== latest.build) return location.reload() // the program behind this page is another one
  for (const b of n.brokers) b.id = b.name + (n.suffix || '')
  latest = n
  cut(n.suffix)
  $('cluster').textContent = [
    n.cluster,
    n.loadManager && n.loadManager[0].toUpperCase() + n.loadManager.slice(1),
    n.pulsar && `Pulsar ${n.pulsar}`,
  ]
    .filter(Boolean)
    .join(' · ')
  $('mode').textContent = ['paused', 'frozen'].includes(n.state) ? n.state : modes[n.mode]
  $('mode').className = `badge ${n.state}`
  $('mode').title = n.leader ? `${n.leader} leads` : ''
  $('pause').hidden = n.mode !== 'govern' && !n.leader && !n.pause
  $('pause').textContent = n.pause ? 'Resume moves' : 'Pause moves'
  page?.update?.(n)
}

function say(text, bad) {
  $('answer').textContent = text
  $('answer').className = bad ? 'warn' : ''
}

let busy = false // a click on its way is not sent again

// command asks why, where that is wanted, and sends a command to the leader. choice tells what else was chosen then.
async function command(what, {title, text, needed = true, label = title, choice, ...rest} = {}) {
  let reason = ''
  if (title) {
    $('ask-title').textContent = title
    $('ask-text').replaceChildren(...[text].flat().filter(Boolean))
    $('ask-do').textContent = label
    $('reason').value = ''
    $('reason').required = needed
    $('ask').returnValue = ''
    $('ask').showModal()
    $('reason').focus()
    await new Promise(done => $('ask').addEventListener('close', done, {once: true}))
    if ($('ask').returnValue !== 'do') return false
    reason = $('reason').value
  }
  return send('commands', {what, reason, ...rest, ...choice?.()})
}

export async function send(path, body) {
  if (busy) return false
  busy = true
  say('Sent; waiting for the answer.')
  try {
    say((await ask(path, body)).text)
    return true
  } catch (err) {
    say(err.message, true)
    return false
  } finally {
    busy = false
  }
}

const pause = () =>
  latest?.pause
    ? command('resume')
    : command('pause', {
        title: 'Stop all moves?',
        label: 'Pause',
        needed: false,
        text: el(
          'p',
          {},
          'Nothing new is moved until somebody resumes. What is under way is finished, and what you order yourself (drain, move, unload, split) is carried out.',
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
  view.append(el('h1', {}, 'Found: ', el('bdi', {}, at.query.get('q') || '')), list)
  ask('search?' + new URLSearchParams({q: at.query.get('q') || ' '})).then(
    all => {
      if (all.length === 1) return location.replace(link(all[0].kind + 's', all[0].name))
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
      if (!all.length) list.replaceWith(el('p', {}, 'No broker, bundle or topic has this in its name.'))
    },
    err => list.replaceWith(el('p.warn', {}, err.message)),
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
  say('')
  open()
  $('view').focus({preventScroll: true})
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
  const age = Math.max(0, Math.round((present() - (latest?.at || 0)) / 1000)),
    live = state === 'live'
  $('live').textContent =
    state === 'refused'
      ? 'not live: reload the page'
      : !latest
        ? 'connecting'
        : !live
          ? `${long(Math.round((Date.now() - heard) / 1000))} old, connecting again`
          : latest.at && age > 60
            ? `live, last cycle ${long(age)} ago`
            : 'live'
  $('live').className = live && (!latest.at || age < 120 + (latest.interval || 0) / 500) ? '' : 'warn'
}
setInterval(tell, 1000)
