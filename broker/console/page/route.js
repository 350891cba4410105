// The address of a page: `#page/argument/argument?filter=value`. It has all that a reload or a link needs to show the same view.

/**
 * @typedef {object} Route
 * @property {string} page
 * @property {string[]} path The arguments of the page.
 * @property {Record<string, string>} filters
 * @property {AbortSignal} left Aborted when the user leaves the page.
 */
/** @typedef {(route: Route) => (Node | string)[]} Page */

/** Empty filters are omitted. @param {(string | number)[]} path @param {Record<string, string>} filters */
export function address(path, filters = {}) {
  const query = new URLSearchParams(Object.entries(filters).filter(([, value]) => value)).toString();
  return `#${path.map(encodeURIComponent).join("/")}${query && `?${query}`}`;
}

export function currentAddress() {
  const [, pathText, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const [page, ...path] = (pathText || "overview").split("/").map(decodeURIComponent);
  return { page, path, filters: Object.fromEntries(new URLSearchParams(query)) };
}

/** Shows a page with new data, also if it is the current one. @param {string} target */
export function navigate(target = location.href) {
  if (new URL(target, location.href).href === location.href) dispatchEvent(new Event("hashchange"));
  else location.assign(target);
}

/** Records filters that the page has applied itself, without a new entry in the history. @param {Record<string, string>} changed */
export function rememberFilters(changed) {
  const { page, path, filters } = currentAddress();
  history.replaceState(null, "", address([page, ...path], { ...filters, ...changed }));
}
