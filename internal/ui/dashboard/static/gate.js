// May the next broker be restarted? A lamp that says the same as `ballast restart-gate`.
import {ask, el, name, short} from './lib.js'
import {show} from './show.js'
import {why} from './why.js'

const every = 5000, // ms; what the lamp says must not outlive what it was made from
  again = 1500, // ms, after an error
  patience = 25000 // ms; the brokers are asked for up to 20 s

/**
 * Describes the first obstacles to a restart, and counts the others.
 * @param {{broker?: string, bundle?: string, why: {code: string, text?: string}}[]} all
 */
function obstacles(all) {
  const lines = all.slice(0, 3).map(w => {
    const subject = w.broker || w.bundle
    return [subject && [name(short(subject), subject), ': '], w.why.text || w.why.code, '.']
  })
  return all.length > 3 ? [...lines, `And ${all.length - 3} more reasons.`] : lines
}

// gate is the lamp. It asks for as long as it is on the page.
export function gate() {
  const element = el('div.gate', {role: 'status'})
  function say(state, sign, ...text) {
    element.className = `gate ${state}`
    show(element, el('b', {'aria-hidden': 'true'}, sign), el('div', {}, ...text))
  }
  async function update() {
    let next = every
    try {
      const g = await ask('gate', undefined, AbortSignal.timeout(patience))
      const reasons = [...obstacles(g.why || []), ...(g.unexplained ? [`Caution: ${g.unexplained.text}.`] : [])]
      if (g.open) say('open', '✓', g.text, why('gate', reasons))
      else say('shut', '✕', el('strong', {}, g.text), why('gate', reasons))
    } catch (err) {
      next = again
      say('shut', '?', 'Cannot tell whether a restart is safe: ', err.message)
    }
    if (element.isConnected) setTimeout(update, next)
  }
  say('asks', '…', 'Checking whether it is safe to restart a broker.')
  update()
  return element
}
