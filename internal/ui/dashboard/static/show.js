// Updates part of a live page in place, so that the user keeps the focus, a selection and what they have opened.

/**
 * Tells an element from its siblings. A row is known by its first link, so it can change its place.
 * @param {Node} node
 * @returns {string}
 */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName
  const named = node.matches('li:not([data-key]), tr') ? node.querySelector('[data-key], a[href]') : node
  return [node.nodeName, ...['data-key', 'aria-label', 'href'].map(name => named?.getAttribute(name))].join(' ')
}

const handlers = /** @type {const} */ (['onclick', 'ontoggle'])

/**
 * Makes a node look and act like another one of the same identity.
 * @param {Node} node
 * @param {Node} model
 */
function patch(node, model) {
  if (!(node instanceof Element && model instanceof Element)) {
    if (node.nodeValue !== model.nodeValue) node.nodeValue = model.nodeValue
    return
  }
  for (const name of new Set([...node.getAttributeNames(), ...model.getAttributeNames()])) {
    const value = model.getAttribute(name)
    if (name === 'open' || value === node.getAttribute(name)) continue
    if (value == null) node.removeAttribute(name)
    else if (name !== 'style') node.setAttribute(name, value)
    // The page's content security policy forbids the attribute, but not the property.
    else /** @type {HTMLElement} */ (node).style.cssText = value
  }
  for (const name of handlers) Reflect.set(node, name, Reflect.get(model, name))
  show(node, ...model.childNodes)
}

/**
 * Gives an element new children. Where an old child matches a new one, the old one stays and takes its content. A
 * handler must therefore find its element through the event.
 * @param {Element} parent
 * @param {...(Node | string)} children
 * @returns {Node[]} The children that are on the page.
 */
export function show(parent, ...children) {
  const focused = document.activeElement
  const wanted = children.filter(c => c !== '').map(c => (c instanceof Node ? c : new Text(c)))
  const unused = Map.groupBy([...parent.childNodes].filter(old => !wanted.includes(old)), identity)
  const shown = wanted.map(next => {
    const old = next.parentNode !== parent && unused.get(identity(next))?.shift()
    if (old) patch(old, next)
    return old || next
  })
  for (const old of [...unused.values()].flat()) old.remove()
  let place = parent.firstChild
  for (const node of shown) {
    if (node === place) place = place.nextSibling
    else parent.insertBefore(node, place)
  }
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({preventScroll: true})
  return shown
}
