// Evidence and caveats, which stay out of sight until they are asked for.
import {el} from './lib.js'

/** @type {Set<string>} The keys of those that are open, so that they stay open when a page is drawn again. */
const opened = new Set()

/**
 * Makes a "Why?" that unfolds to some paragraphs.
 * @param {string} key Identifies it among all others.
 * @param {unknown[]} [paragraphs] Texts, elements or arrays of them.
 * @returns {HTMLElement | ''} Nothing if there are no paragraphs.
 */
export function why(key, paragraphs) {
  if (!paragraphs?.length) return ''
  const hadFocus = document.activeElement?.getAttribute('data-why') === key
  const summary = el('summary', {'data-why': key}, 'Why?')
  const details = el('details.why', {open: opened.has(key)}, summary, paragraphs.map(p => el('p', {}, p)))
  details.addEventListener('toggle', () => (details.open ? opened.add(key) : opened.delete(key)))
  if (hadFocus) queueMicrotask(() => summary.focus({preventScroll: true}))
  return details
}
