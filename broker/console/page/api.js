// Calls to the node that serves the console.

/** @typedef {{mechanisms: string[], mayWrite: boolean, decodings: string[]}} About */

export const session = {
  /** The credentials stay in this page's memory, and are sent with each call. */
  login: /** @type {Record<string, string> | null} */ (null),
  about: /** @type {About | null} */ (null),
};

export const mayWrite = () => session.about?.mayWrite ?? false;

/** The user's credentials or ACLs do not allow a call, so repeating it would only fill the broker's log. */
export class NotAuthorized extends Error {}

/** @param {unknown} call @param {AbortSignal} [signal] */
async function send(call, signal) {
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ login: session.login, call }),
    signal,
  };
  const response = await fetch("api", request).catch(() => {
    throw new Error(`The node at ${location.host} does not respond.`);
  });
  if (response.status === 401) throw new NotAuthorized(await response.text());
  if (!response.ok) throw new Error(await response.text());
  return response;
}

/** @param {unknown} call @param {AbortSignal} [signal] @returns {Promise<any>} */
export async function callApi(call, signal) {
  const response = await send(call, signal);
  return response.json();
}

/** Saves the response to a call as a file. @param {unknown} call @param {string} fileName */
export async function download(call, fileName) {
  const response = await send(call);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = fileName;
  link.click();
  URL.revokeObjectURL(link.href);
}

/**
 * Runs `refresh` now, and again after each pause while the tab is visible, until the user leaves the page or is not authorized.
 * @param {AbortSignal} left @param {number} pauseMs @param {() => Promise<void>} refresh @param {(error: unknown) => void} showFailure
 */
export async function poll(left, pauseMs, refresh, showFailure) {
  while (!left.aborted) {
    try {
      if (!document.hidden) await refresh();
    } catch (error) {
      showFailure(error);
      if (error instanceof NotAuthorized) return;
    }
    await new Promise((resume) => setTimeout(resume, pauseMs));
  }
}
