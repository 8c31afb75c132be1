// Row labels and color legend of the heat maps.
import {el, name, ramp, short} from './lib.js'

export const minLabelHeight = 15 // px

/**
 * Labels the rows of a heat map. If the rows are too thin for text, it labels every nth row.
 * @param {string[]} ids Broker or bundle of each row, from the top.
 * @param {number} height Height of the map in px.
 * @param {(row: number) => string} [note] Text to append to a row's label.
 * @returns {HTMLElement[]}
 */
export function rowLabels(ids, height, note = () => '') {
  const rowHeight = height / ids.length
  const step = Math.ceil(minLabelHeight / rowHeight)
  const labels = []
  for (let row = Math.floor(step / 2); row < ids.length; row += step)
    labels.push(el('div', {style: {height: `${step * rowHeight}px`}}, name(short(ids[row]) + note(row), ids[row])))
  return labels
}

/**
 * Explains the colors and marks of a heat map.
 * @param {string} low Value at the start of the color scale, with its unit.
 * @param {string} high Value at its end.
 * @returns {HTMLElement}
 */
export function legend(low, high) {
  const stops = [0, 0.25, 0.5, 0.75, 1].map(part => `rgb(${ramp(part).join(' ')})`)
  const marks = {'▲': 'shed bundles', '▼': 'received bundles', '|': 'new leader or pause'}
  return el(
    'p.legend',
    {},
    el('span', {}, low, el('i', {style: {background: `linear-gradient(to right, ${stops.join()})`}}), high),
    Object.entries(marks).map(([mark, meaning]) => el('span', {}, el('b.warn', {}, mark), meaning)),
  )
}
