// A table of which only the rows in sight exist. Screen readers are told how many there are, and the focus stays.
import {el} from './lib.js'
import {show} from './show.js'

const height = 30 // of a row in px; this and how many are in sight is as in the style sheet
const sight = () => Math.ceil(Math.min(0.7 * innerHeight, 900) / height)

const around = 4 // rows that exist above and below those in sight
const fill = (row, n) => row.style.setProperty('height', `${n * height}px`)
const gap = n => el('tr', {'aria-hidden': 'true', style: {height: `${n * height}px`}})

// rows makes it. cells(i) are those of a row; nothing while it is not here yet.
export function rows(label, cells) {
  const head = el('tr', {'aria-rowindex': 1}),
    above = gap(0),
    below = gap(0),
    body = el('tbody', {}, above, below),
    table = el('table.grid', {}, el('thead', {}, head), body)
  const box = el('div.wide.rows', {tabindex: '0', role: 'region', 'aria-label': label, onscroll: scrolled}, table)
  let count = 0,
    from = 0,
    until = 0,
    there = new Map() // the rows that exist, by their index: from the first until before the last

  const first = () => Math.floor(box.scrollTop / height)

  function scrolled() {
    if (first() < from || Math.min(count, first() + sight()) > until) draw(count, there)
  }

  // draw makes the rows in sight and a few around them, of so many. Those that are known stay as they are: making and
  // placing a row is what costs.
  function draw(n = count, known = new Map()) {
    count = n
    from = Math.max(0, Math.min(first(), n) - around)
    until = Math.min(Math.max(n, 1), from + sight() + 2 * around)
    const made = Array.from({length: until - from}, (_, k) => {
      const row = known.get(from + k) || cells(from + k)
      return row instanceof Node ? row : row ? el('tr', {'aria-rowindex': from + k + 2}, row) : gap(1)
    })
    const held = body.contains(document.activeElement)
    table.setAttribute('aria-rowcount', n + 1)
    there = new Map(show(body, above, ...made, below).slice(1, -1).map((row, k) => [from + k, row]))
    fill(above, from)
    fill(below, Math.max(0, n - until))
    if (held && !body.contains(document.activeElement)) box.focus({preventScroll: true})
  }
  return {box, head, draw}
}
