// Evidence and caveats, which stay out of sight until they are asked for.
import {el} from './lib.js'

/**
 * Makes a "Why?" that unfolds to some paragraphs.
 * @param {string} key Identifies it among its neighbors, so that it stays open when the page is updated.
 * @param {unknown[]} [paragraphs] Texts, elements or arrays of them.
 * @returns {HTMLElement | ''} Nothing if there are no paragraphs.
 */
export function why(key, paragraphs) {
  if (!paragraphs?.length) return ''
  return el('details.why', {'data-key': key}, el('summary', {}, 'Why?'), paragraphs.map(p => el('p', {}, p)))
}
