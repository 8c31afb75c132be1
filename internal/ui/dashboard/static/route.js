// Routing. The URL fragment holds all view state, so a link reproduces a view.

/**
 * Parses the fragment #/page/id?query.
 * @returns {{page: string, id: string, query: URLSearchParams}}
 */
export function place() {
  const [path, search] = (location.hash.slice(2) || 'now').split('?')
  const [page, id = ''] = path.split('/')
  const query = new URLSearchParams(search)
  try {
    return {page, id: decodeURIComponent(id), query}
  } catch {
    return {page, id: '', query} // the URL was truncated inside an escape
  }
}

/**
 * Updates query parameters without adding a browser history entry.
 * @param {Record<string, string | number | null | undefined>} values An empty value removes its parameter.
 */
export function change(values) {
  const {page, id, query} = place()
  for (const [key, value] of Object.entries(values)) {
    if (value == null || value === '') query.delete(key)
    else query.set(key, String(value))
  }
  history.replaceState(null, '', `#/${page}${id ? '/' + encodeURIComponent(id) : ''}${query.size ? '?' + query : ''}`)
}
