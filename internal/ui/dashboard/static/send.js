// Sends commands to the server and shows the response.
import {ask} from './lib.js'

/**
 * Shows a message in the status line.
 * @param {string} text Empty text hides the line.
 * @param {boolean} [isError]
 */
export function say(text, isError) {
  const line = /** @type {HTMLElement} */ (document.getElementById('answer'))
  line.textContent = text
  line.className = isError ? 'warn' : ''
}

let inFlight = false

/**
 * Posts a command, unless another is in flight, so that a double click sends it once.
 * @param {string} path Relative to api/v1.
 * @param {object} body
 * @returns {Promise<boolean>} Whether the server accepted the command.
 */
export async function send(path, body) {
  if (inFlight) return false
  inFlight = true
  say('Sent; waiting for a response.')
  try {
    say((await ask(path, body)).text)
    return true
  } catch (err) {
    say(/** @type {Error} */ (err).message, true)
    return false
  } finally {
    inFlight = false
  }
}
