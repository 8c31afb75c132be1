// The dialogs that confirm a command, and the second step for one that would harm clients.
import {el, name, upper} from './lib.js'
import {send} from './send.js'

/** @param {string} selector Of an element that the page always has. */
const $ = selector => /** @type {HTMLElement} */ (document.querySelector(selector))

const ask = /** @type {HTMLDialogElement} */ ($('#ask'))
const consent = /** @type {HTMLDialogElement} */ ($('#consent'))
const reasonField = /** @type {HTMLInputElement} */ ($('#reason'))

for (const dialog of [ask, consent]) {
  // Enter presses a form's first submit button, so Cancel must not be one.
  $(`#${dialog.id} .cancel`).onclick = () => dialog.close('')
  addEventListener('hashchange', () => dialog.close(''))
}

/**
 * Opens a dialog and waits until it closes.
 * @param {HTMLDialogElement} dialog
 * @param {HTMLElement} focused
 * @returns {Promise<boolean>} Whether the user confirmed it.
 */
async function confirmed(dialog, focused) {
  dialog.returnValue = ''
  dialog.showModal()
  focused.focus()
  await new Promise(done => dialog.addEventListener('close', done, {once: true}))
  return dialog.returnValue === 'do'
}

/**
 * @typedef {{accept: string, bundle?: string, why: {text: string}}} Harm
 * @typedef {{accept: string[], harms: Harm[]}} Refusal
 */

/**
 * Asks for consent to each harm. Nothing is preselected, so neither Enter nor a double click can give it.
 * @param {string} label The command's verb.
 * @param {string} subject Its broker or bundle.
 * @param {Refusal} refusal
 * @returns {Promise<boolean>}
 */
function consents(label, subject, {accept, harms}) {
  $('#consent-text').replaceChildren(
    el('p', {}, `${label} of `, name(subject), ' has stopped. To continue, accept each harm.'),
    ...accept.flatMap(harm => [
      el('label', {}, el('input', {type: 'checkbox', required: true, value: harm}), ` Accept ${harm}`),
      el('ul.warn', {}, harms.filter(h => h.accept === harm).map(h => el('li', {title: h.bundle}, upper(h.why.text)))),
    ]),
  )
  $('#consent-do').textContent = `${label} anyway`
  return confirmed(consent, $('#consent input'))
}

/**
 * Sends a command to the leader. With a title, it first asks for confirmation and a reason.
 * @param {string} what
 * @param {{title?: string, text?: Node | Node[], needed?: boolean, label?: string, choice?: () => object,
 *   plan?: string}} [options]
 *   needed makes the reason mandatory, and choice returns what else was chosen. Other fields go into the command.
 * @returns {Promise<boolean>} Whether the server accepted the command.
 */
export async function command(what, {title, text, needed = true, label = title ?? '', choice, ...rest} = {}) {
  let reason = ''
  if (title) {
    if (ask.open) return false
    $('#ask-title').textContent = title
    $('#ask-text').replaceChildren(...[text ?? []].flat())
    $('#ask-do').textContent = label
    Object.assign(reasonField, {value: '', required: needed, pattern: needed ? '.*\\S.*' : '.*'})
    if (!(await confirmed(ask, reasonField))) return false
    reason = reasonField.value.trim()
  }
  /** @type {{what: string, reason: string, bundle?: string, broker?: string, accept?: string[]}} */
  const body = {what, reason, ...rest, ...choice?.()}
  for (const page = location.hash; ; ) {
    /** @type {Refusal | undefined} */
    let refusal
    const accepted = await send('commands', body, problem => (refusal = /** @type {Refusal} */ (problem)))
    if (!refusal?.accept || location.hash !== page || consent.open) return accepted
    if (!(await consents(label, body.bundle ?? body.broker ?? '', refusal))) return false
    body.accept = [...(body.accept ?? []), ...refusal.accept]
  }
}
