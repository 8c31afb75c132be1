// The buttons for what holds up moves: a plan that waits for review, a pause, and what Ballast avoids.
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

/**
 * Returns the button for ballast resume, if that would change anything.
 * @param {{pause?: object, avoided?: unknown}} n As in the status document.
 * @returns {HTMLElement | ''}
 */
export function resume({pause, avoided}) {
  if (!pause && !avoided) return ''
  const label = pause ? 'Resume balancing' : 'Try again now'
  return el('button.changes', {type: 'button', 'data-key': label, onclick: () => command('resume')}, label)
}
