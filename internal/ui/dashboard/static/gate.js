// May the next broker be restarted? A lamp that says the same as `ballast restart-gate`.
import {ask, el, name, short} from './lib.js'

const every = 5000, // ms; what the lamp says must not outlive what it was made from
  again = 1500, // ms, after an error
  patience = 25000 // ms; the brokers are asked for up to 20 s

// gate is the lamp. It asks for as long as it is on the page.
export function gate() {
  const element = el('p.gate', {role: 'status'})
  let said
  function show(state, sign, ...text) {
    const now = state + text.flat().map(t => t.textContent ?? t)
    if (now === said) return // it is read aloud when it changes
    said = now
    element.className = `gate ${state}`
    element.replaceChildren(el('b', {'aria-hidden': 'true'}, sign), el('span', {}, ...text))
  }
  async function update() {
    let next = every
    try {
      const g = await ask('gate', undefined, AbortSignal.timeout(patience)),
        why = g.why || []
      if (g.open) show('open', '✓', g.text)
      else
        show(
          'shut',
          '✕',
          el('strong', {}, g.text),
          why
            .slice(0, 3)
            .map(w => [' ', w.broker || w.bundle ? [name(short(w.broker || w.bundle), w.broker || w.bundle), ': '] : '', w.why.text || w.why.code, '.'])
            .flat(2),
          why.length > 3 ? ` And ${why.length - 3} more reasons.` : '',
        )
    } catch (err) {
      next = again
      show('shut', '?', 'Cannot tell whether a restart is safe: ', err.message)
    }
    if (element.isConnected) setTimeout(update, next)
  }
  show('asks', '…', 'Checking whether it is safe to restart a broker.')
  update()
  return element
}
