// Shows the page that the address names, behind a login where the broker has them.
import { PAGES } from "./pages.js";
import { ask, card, element, failure, field, form, session } from "./parts.js";

/** @param {string[]} mechanisms */
function loginPage(mechanisms) {
  const fields = [
    field("User", "user", { autocomplete: "username" }),
    field("Password or token", "secret", { type: "password", required: true }),
    element("label", {}, "Mechanism", element("select", { name: "mechanism" }, ...mechanisms.map((it) => element("option", {}, it)))),
  ];
  /** @param {Record<string, string>} login */
  const logIn = async (login) => {
    session.login = login;
    await ask("history").catch((error) => {
      session.login = null;
      throw error;
    });
    await show();
  };
  return [element("h1", {}, "Log in"), card("", form(fields, { "Log in": logIn }))];
}

async function page() {
  const { mechanisms, mayWrite } = await ask("about");
  const [name, ...parts] = (location.hash.slice(1) || "overview").split("/").map(decodeURIComponent);
  session.mayWrite = mayWrite;
  for (const link of document.querySelectorAll("body > nav a")) link.ariaCurrent = link.getAttribute("href")?.startsWith(`#${name}`) ? "page" : null;
  const leave = session.login ? element("button", { onclick: () => location.reload() }, `Log out ${session.login.user}`) : "";
  document.getElementById("who")?.replaceChildren(mayWrite ? "" : "read-only ", leave);
  if (mechanisms.length && !session.login) return loginPage(mechanisms);
  return Object.hasOwn(PAGES, name) ? PAGES[name](...parts) : [failure("There is no such page.")];
}

async function show() {
  // each page has a place of its own: a slow answer cannot cover a later page
  const place = element("div", {}, element("p", { className: "faint" }, "Loading…"));
  document.querySelector("main")?.replaceChildren(place);
  place.replaceChildren(...(await page().catch((error) => [failure(error)])));
}

addEventListener("hashchange", show);
show();
