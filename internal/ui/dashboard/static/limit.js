// A broker's observed limit: where it came from, and the button that forgets it.
import {el, number, upper} from './lib.js'

/** @typedef {{kind: string, resource: string, value: number, from?: string, origin?: string}} ObservedLimit */

/** @type {Record<string, string>} */
const kinds = {degraded: 'capacity reduced to'}

/** @param {{observedLimit?: ObservedLimit}} b */
export const observed = ({observedLimit: l}) =>
  l ? `${kinds[l.kind] ?? l.kind + ' limit'} ` +
    (l.resource === 'CPU' ? `${number(l.value)} cores` : `${number(l.value / 1e6)} Mbit/s`) : ''

/**
 * limitPanel is hidden while the broker has no limit. Its button is never replaced, so it keeps the focus.
 * @param {string} id of the broker
 * @param {(what: string, options: object) => unknown} command
 */
export function limitPanel(id, command) {
  let origin = id
  const forget = () =>
    command('forget-limit', {
      title: `Forget the limit of ${origin}?`,
      label: 'Forget',
      needed: false,
      broker: origin,
      text: el('p', {}, 'The limits that are presumed from it end too. If it was right, clients may wait again.'),
    })
  const text = el('span')
  const button = el('button.changes', {type: 'button', onclick: forget}, 'Forget the limit')
  const element = el('p', {hidden: true}, text, ' ', button)
  return {
    element,
    /** @param {ObservedLimit} [limit] */
    update(limit) {
      element.hidden = !limit
      if (!limit) return
      origin = limit.from || id
      text.textContent = `${upper(observed({observedLimit: limit}))}. ${limit.origin ?? ''}`
    },
  }
}
