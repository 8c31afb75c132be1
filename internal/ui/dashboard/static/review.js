// The buttons for a plan that waits for review.
import {command} from './dialog.js'
import {el} from './lib.js'

/**
 * @param {string} [plan] Its ID. The buttons of another plan are other buttons, so they do not inherit the focus.
 * @returns {HTMLElement | ''}
 */
export function review(plan) {
  if (!plan) return ''
  const discard = () => command('discard', {title: 'Discard the plan?', label: 'Discard', needed: false, plan})
  return el('p.changes', {'data-key': plan},
    el('button.main', {type: 'button', onclick: () => command('approve', {plan})}, 'Approve the plan'), ' ',
    el('button', {type: 'button', onclick: discard}, 'Discard the plan'))
}
