// The login page. It stands in for the page that the address names.
import { callApi, session } from "./api.js";
import { choice, field, form } from "./forms.js";
import { box, card, heading } from "./parts.js";
import { navigate } from "./route.js";

/** @param {Record<string, string>} login */
async function logIn(login) {
  session.login = login;
  try {
    await callApi("login");
  } catch (error) {
    session.login = null;
    throw error;
  }
  navigate();
}

/** @param {string[]} mechanisms */
export function loginPage(mechanisms) {
  const fields = [
    field("User", "user", { autocomplete: "username" }),
    field("Password or token", "secret", { type: "password", required: true }),
    choice("Mechanism", "mechanism", Object.fromEntries(mechanisms.map((name) => [name, name]))),
  ];
  return [box("login", heading("Log in"), card("", form(fields, { "Log in": logIn }, "stacked")))];
}
