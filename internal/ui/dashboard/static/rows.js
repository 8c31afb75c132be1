// A table of which only the rows in sight exist. Screen readers are told how many there are, and the focus stays.
import {el} from './lib.js'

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
    const next = new Map()
    for (let i = from; i < until; i++) {
      const row = known.get(i) || cells(i)
      next.set(i, row instanceof Node ? row : row ? el('tr', {'aria-rowindex': i + 2}, row) : gap(1))
    }
    const held = body.contains(document.activeElement) && document.activeElement,
      index = held && held.closest('tr').getAttribute('aria-rowindex') - 2
    const same = where => [...where.querySelectorAll('a, button')].find(x => x.outerHTML === held.outerHTML)
    table.setAttribute('aria-rowcount', n + 1)
    for (const [i, row] of there) if (next.get(i) !== row) row.remove()
    let last = above
    for (const row of next.values()) {
      if (last.nextSibling !== row) last.after(row)
      last = row
    }
    fill(above, from)
    fill(below, Math.max(0, n - until))
    there = next
    if (held && !held.isConnected) (same(there.get(index) || body) || same(body) || box).focus({preventScroll: true})
  }
  return {box, head, draw}
}
