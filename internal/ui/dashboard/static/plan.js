// Plan: what is planned now, and what would be with other brokers, other traffic, other settings.
import {ask, bars, count, el, moves, percent, planned, rate, short, takes, upper} from './lib.js'
import {resume, review} from './review.js'
import {change} from './route.js'
import {show} from './show.js'

export const title = 'Plan'

const listed = 30 // brokers in a projection

// pairs are the decisions of a plan by pair of brokers.
function pairs(decisions) {
  const all = Map.groupBy(decisions, d => `${d.source}\n${d.destination || ''}`)
  return [...all.values()]
    .map(list => ({
      from: short(list[0].source),
      to: short(list[0].destination || ''),
      bundles: list.length,
      topics: list.reduce((n, d) => n + d.topics, 0),
      load: list.reduce((n, d) => n + d.throughput, 0),
      why: list.every(d => d.why.text === list[0].why.text) ? list[0].why.text : '',
    }))
    .sort((a, b) => b.load - a.load)
}

export function open(view, at) {
  const q = at.query,
    present = el('div'),
    would = el('div', {'aria-live': 'polite'}),
    act = el('div')
  const range = (key, label, min, max, step, value, unit) => {
    const shown = el('output', {}, unit(value)),
      input = el('input', {
        type: 'range',
        name: key,
        min,
        max,
        step,
        value,
        oninput: () => {
          shown.value = unit(input.value)
        },
      })
    return el('label', {}, el('span', {}, label, ' ', shown), input)
  }
  const lose = el('select', {name: 'lose', multiple: true, size: 4})
  const form = el(
    'form.assume',
    {oninput: () => later(), onsubmit: e => e.preventDefault()},
    range('traffic', 'Traffic', 0.5, 3, 0.1, q.get('traffic') || 1, x => `${x}x`),
    range('add', 'Added brokers', 0, 20, 1, q.get('add') || 0, x => x),
    el('label', {}, el('span', {}, 'Lost brokers or zones ', el('small', {}, 'Ctrl-click to select several')), lose),
    el(
      'label',
      {},
      'Settings',
      el(
        'textarea',
        {name: 'set', rows: 4, spellcheck: 'false', placeholder: 'ballastBalanceTolerance=15'},
        q.get('set') || '',
      ),
    ),
  )
  const copy = el('p')
  view.append(
    el('h1', {}, 'Plan'),
    present,
    act,
    el('h2', {}, 'What if? ', el('small', {}, 'a dry run that updates as you edit')),
    el('div.columns.what', {}, el('div', {}, form, copy), would),
  )
  let timer,
    running,
    brokers = ''

  /** @returns {string[]} the ids of the brokers that are lost, alone or with their zone */
  const selected = () => [...new Set([...lose.selectedOptions].flatMap(o => o.value.split(',')))]

  function later() {
    clearTimeout(timer)
    timer = setTimeout(project, 60)
  }

  async function project() {
    const set = {}
    for (const line of form.elements.set.value.split('\n').filter(l => l.trim())) {
      const [key, ...value] = line.split('=')
      set[key.trim()] = value.join('=').trim()
    }
    const keys = Object.entries(set),
      lost = selected()
    change({
      traffic: +form.elements.traffic.value === 1 ? '' : form.elements.traffic.value,
      add: +form.elements.add.value || '',
      lose: lost.join(','),
      set: form.elements.set.value.trim(),
    })
    show(copy,
      ...(keys.length
        ? [el('small', {}, 'Command-line flags: '), el('code', {}, keys.map(([k, v]) => `--set ${k}=${v}`).join(' '))]
        : []),
    )
    running?.abort()
    const mine = (running = new AbortController())
    try {
      const p = await ask(
        'plan',
        {traffic: +form.elements.traffic.value, add: +form.elements.add.value, lose: lost, set},
        running.signal,
      )
      const d = (p.plan.decisions || []).filter(x => x.action !== 'split'),
        splits = (p.plan.decisions || []).length - d.length,
        delta = new Map()
      for (const x of d) {
        delta.set(x.source, (delta.get(x.source) || 0) - x.throughput)
        delta.set(x.destination, (delta.get(x.destination) || 0) + x.throughput)
      }
      show(would,
        el(
          'p',
          {},
          p.delay && el('strong.warn', {}, `Right now, ${p.delay.text}. This projection may understate the load. `),
          el('strong', {}, p.answer),
          p.nowhere ? ' ' : ` The mean would be ${percent(p.then.average)}. `,
          d.length ? `${count(d.length, 'bundle')} would move.` : p.nowhere ? '' : 'Nothing would move.',
          splits > 0 && ` ${count(splits, 'bundle')} would be split.`,
          takes(p.takes),
          p.rebalanced < p.then.highest ? ` After the moves, the highest would be ${percent(p.rebalanced)}.` : '',
          p.unexplained ? ` Caution: ${p.unexplained.text}.` : '',
          p.moved ? ` ${count(p.moved, 'bundle')} of lost brokers would be reassigned first.` : '',
          p.recommended ? ` ${upper(p.recommended.why.text)}.` : '',
        ),
        el('h2', {}, 'Brokers ', el('small', {}, 'bar: traffic; percentage: utilization; mark: after the moves')),
        bars(
          p.after
            .map(b => ({
              id: b.new ? '' : b.broker,
              name: short(b.broker),
              load: b.throughput,
              after: b.throughput + (delta.get(b.broker) || 0),
              bundles: b.bundles,
              usage: b.usage,
              overloaded: b.usage > p.then.limit,
              trouble: b.silent && 'not reporting',
              note: b.silent ? '' : rate(b.throughput) + (b.new ? ' · new' : b.drained ? ' · drain active' : ''),
            }))
            .sort((a, b) => b.usage - a.usage)
            .slice(0, listed),
        ),
        p.after.length > listed ? el('p.dim', {}, `${count(p.after.length - listed, 'other broker')} not shown.`) : '',
        d.length ? moves(pairs(d)) : el('p.dim', {}, upper(p.plan.outcome.text || '')),
      )
    } catch (err) {
      if (err.name !== 'AbortError') show(would, el('p.warn', {}, err.message))
    }
    if (running === mine) running = null
  }

  return {
    update(n) {
      show(act, review(n.review), resume(n))
      show(present,
        el('p', {}, el('strong', {}, n.verdict), ` ${[n.detail, ...(n.also || [])].join(' ')}`,
          takes(n.takes)),
        ...planned(n),
      )
    },
    reload() {
      ask('brokers').then(
        d => {
          const ids = d.brokers.map(b => b.broker)
          if (ids.join() === brokers) return running || project()
          const chosen = brokers ? selected() : (q.get('lose') || '').split(',')
          brokers = ids.join()
          const zones = [...Map.groupBy(d.brokers.filter(b => b.zone), b => b.zone)].map(([zone, members]) =>
            el('option', {value: members.map(b => b.broker).join()}, `zone ${zone}`))
          lose.replaceChildren(
            ...zones,
            ...ids.map(id => el('option', {value: id, selected: chosen.includes(id)}, short(id))),
          )
          project()
        },
        err => show(would, el('p.warn', {}, err.message)),
      )
    },
    close() {
      clearTimeout(timer)
      running?.abort()
    },
  }
}
