// Sends commands to the server and shows the response.
import {ask, buttoned} from './lib.js'

/**
 * Shows a message in the status line.
 * @param {string} text Empty text hides the line.
 * @param {boolean} [isError]
 */
export function say(text, isError) {
  const line = /** @type {HTMLElement} */ (document.getElementById('answer'))
  line.textContent = buttoned(text)
  line.className = isError ? 'warn' : ''
}

/** @type {Set<string>} */
const inFlight = new Set()
/** @type {{text: string, accepted: boolean}[]} Responses to commands that overlapped, so that none hides another. */
let responses = []

function showResponses() {
  const lines = responses.map(r => r.text)
  if (inFlight.size) lines.push('Sent; waiting for a response.')
  say(lines.join('\n'), responses.some(r => !r.accepted))
}

/**
 * Posts a command, unless the same one is in flight, so that a double click sends it once.
 * @param {string} path Relative to api/v1.
 * @param {object} body
 * @param {(problem?: object) => void} [refused] Receives the error document of a refusal.
 * @returns {Promise<boolean>} Whether the server accepted the command.
 */
export async function send(path, body, refused) {
  const key = JSON.stringify([path, body])
  if (!inFlight.size) responses = []
  const isRepeat = inFlight.has(key)
  inFlight.add(key)
  showResponses()
  if (isRepeat) return false
  const response = await ask(path, body).then(
    answer => ({text: answer.text, accepted: true}),
    err => {
      refused?.(err.problem)
      return {text: err.message, accepted: false}
    },
  )
  inFlight.delete(key)
  responses.push(response)
  showResponses()
  return response.accepted
}
