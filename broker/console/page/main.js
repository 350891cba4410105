// Shows the page that the address names, after a login if the broker requires one.
import { callApi, mayWrite, session } from "./api.js";
import { loginPage } from "./login.js";
import { PAGES, SECTIONS } from "./pages.js";
import { badge, element, failure, loading } from "./parts.js";
import { currentAddress } from "./route.js";

let visit = new AbortController();

/** @param {string} page */
function updateHeader(page) {
  const section = `#${SECTIONS.get(page) ?? page}`;
  for (const link of document.querySelectorAll("header nav a")) {
    link.ariaCurrent = link.getAttribute("href") === section ? "page" : null;
  }
  const logOut = session.login ? element("button", { onclick: () => location.reload() }, `Log out ${session.login.user}`) : "";
  document.getElementById("who")?.replaceChildren(mayWrite() ? "" : badge("neutral", "read-only"), logOut);
}

/** @param {AbortSignal} left */
async function content(left) {
  const about = (session.about ??= await callApi("about"));
  const route = { ...currentAddress(), left };
  document.title = `${route.path[0] ?? route.page} · Millrace`;
  updateHeader(route.page);
  if (about.mechanisms.length && !session.login) return loginPage(about.mechanisms);
  return PAGES.get(route.page)?.(route) ?? [failure("There is no such page.")];
}

function show() {
  visit.abort();
  visit = new AbortController();
  // Each visit has its own element, so that a slow response cannot overwrite a later page.
  document.querySelector("main")?.replaceChildren(loading(() => content(visit.signal)));
}

addEventListener("hashchange", show);
show();
