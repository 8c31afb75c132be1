// Evaluates to the texts with a figure, and the table headers, that are not wholly visible without scrolling sideways.
// Names may be shortened.
;(() => {
  const clipped = []
  const walker = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT)
  const range = document.createRange()
  while (walker.nextNode()) {
    const text = walker.currentNode
    const parent = text.parentElement
    const matters = /\d/.test(text.data) || parent.closest('th')
    if (!matters || !parent.checkVisibility() || parent.closest('.name, select, textarea')) continue
    range.selectNode(text)
    const own = range.getBoundingClientRect()
    for (let box = parent; box; box = box.parentElement) {
      const bounds = box.getBoundingClientRect()
      const limits = box.matches('body, td, th, .card') || getComputedStyle(box).overflowX !== 'visible'
      if (limits && (own.left < bounds.left - 1 || own.right > bounds.right + 1)) {
        clipped.push(text.data)
        break
      }
    }
  }
  return clipped
})()
