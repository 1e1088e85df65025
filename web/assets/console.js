// SPDX-License-Identifier: Apache-2.0
// What the console adds to its pages: live refresh, instant search, confirmation dialogs, keyboard shortcuts and the theme.
// The server renders everything; this script never builds markup from data.
"use strict";

/** The least pause between two refreshes, in ms. */
const REFRESH_PAUSE = 2000;
/** The pause is at least this many times what the last refresh took, so that a slow page does not load the broker. */
const REFRESH_RATIO = 20;
const REFRESH_PAUSE_MAX = 15000;
const REQUEST_TIMEOUT = 10000;
const TYPING_PAUSE = 150;

const root = document.documentElement;
let isPaused = false;
/** The number of the latest request for the page. The answer to an earlier one is dropped. */
let latestRequest = 0;
let typingTimer = 0;
let previousKey = "";

/** @param {string} id */
const byId = (id) => document.getElementById(id);

/** @param {string} id */
const dialog = (id) => /** @type {HTMLDialogElement | null} */ (byId(id));

/**
 * Reads or writes the chosen theme. A browser may refuse storage; the choice then lasts for one page.
 * @param {string} [theme]
 */
function storedTheme(theme) {
  try {
    if (theme) localStorage.setItem("hind-theme", theme);
    return localStorage.getItem("hind-theme");
  } catch {
    return null;
  }
}

function toggleTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  root.dataset.theme = (root.dataset.theme ?? system) === "dark" ? "light" : "dark";
  storedTheme(root.dataset.theme);
}

/**
 * Makes `shown` equal to `fresh`. Nodes stay where they can, and with them the focus, the selection and what was typed.
 * @param {Element} shown
 * @param {Element} fresh
 */
function morph(shown, fresh) {
  for (const name of shown.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
  const before = [...shown.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((node, index) => {
    const old = before[index];
    if (!old) shown.append(node);
    else if (old.nodeName !== node.nodeName) old.replaceWith(node);
    else if (old instanceof Element && node instanceof Element) morph(old, node);
    else if (old.nodeValue !== node.nodeValue) old.nodeValue = node.nodeValue;
  });
  before.slice(after.length).forEach((node) => node.remove());
}

/**
 * @param {string} url
 * @param {RequestInit} options
 */
async function load(url, options = {}) {
  const response = await fetch(url, { ...options, headers: { "X-Refresh": "1" }, signal: AbortSignal.timeout(REQUEST_TIMEOUT) });
  return new DOMParser().parseFromString(await response.text(), "text/html");
}

function showLiveState() {
  const button = byId("live");
  if (!button) return;
  const isStale = root.classList.contains("is-stale");
  button.textContent = isPaused ? "Paused" : isStale ? "No answer" : "Live";
  button.classList.toggle("warning", isPaused || isStale);
}

function togglePause() {
  isPaused = !isPaused;
  showLiveState();
}

/** Shows the current state of the page at the browser's address. */
async function refresh() {
  const request = ++latestRequest;
  const loaded = await load(location.href).catch(() => null);
  if (request !== latestRequest) return;
  // The session has ended.
  if (loaded?.body.classList.contains("login")) return location.reload();
  root.classList.toggle("is-stale", !loaded?.getElementById("page"));
  showLiveState();
  for (const id of ["page", "broker"]) {
    const [shown, fresh] = [byId(id), loaded?.getElementById(id)];
    if (shown && fresh) morph(shown, fresh);
  }
}

async function keepRefreshing() {
  const began = performance.now();
  const isBusy = document.querySelector("dialog[open]") || getSelection()?.toString();
  if (!isPaused && !document.hidden && !isBusy && byId("page")?.hasAttribute("data-live")) await refresh();
  const pause = Math.min(REFRESH_RATIO * (performance.now() - began), REFRESH_PAUSE_MAX);
  setTimeout(keepRefreshing, Math.max(REFRESH_PAUSE, pause));
}

/** @param {HTMLFormElement} form */
function fieldsOf(form) {
  return new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
}

/** @param {HTMLFormElement} form */
function searchSoon(form) {
  clearTimeout(typingTimer);
  typingTimer = setTimeout(() => {
    history.replaceState(null, "", `?${fieldsOf(form)}`);
    refresh();
  }, TYPING_PAUSE);
}

/**
 * Shows the server's confirmation page as a dialog. Unconfirmed, a destructive request changes nothing, so any other answer
 * is simply requested again as a page.
 * @param {HTMLFormElement} form
 * @param {string} action
 */
async function askConfirmation(form, action) {
  const loaded = await load(action, { method: "POST", body: fieldsOf(form) }).catch(() => null);
  const confirmation = loaded?.getElementById("confirmation");
  if (confirmation) {
    dialog("dialog")?.replaceChildren(confirmation);
    dialog("dialog")?.showModal();
  } else {
    const usual = form.action;
    form.action = action;
    form.submit();
    form.action = usual;
  }
}

/** @param {number} step */
function focusRow(step) {
  const rows = [...document.querySelectorAll("tbody tr")];
  const current = rows.findIndex((row) => row.contains(document.activeElement));
  const control = rows[Math.max(current + step, 0)]?.querySelector("a, button");
  if (control instanceof HTMLElement) control.focus();
}

/** @type {Record<string, () => void>} */
const SHORTCUTS = {
  "/": () => byId("search")?.focus(),
  "?": () => dialog("shortcuts")?.showModal(),
  j: () => focusRow(1),
  k: () => focusRow(-1),
  r: togglePause,
  t: toggleTheme,
};

document.addEventListener("keydown", (event) => {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
  if (target instanceof HTMLElement && target.matches("input:not([type=checkbox]), textarea, select")) {
    if (key === "Escape") {
      event.preventDefault();
      target.blur();
    }
    return;
  }
  const section = previousKey === "g" && document.querySelector(`[data-key="${CSS.escape(key)}"]`);
  previousKey = key;
  if (section instanceof HTMLElement) {
    section.click();
  } else if (Object.hasOwn(SHORTCUTS, key)) {
    event.preventDefault();
    SHORTCUTS[key]();
  }
});

document.addEventListener("click", (event) => {
  const { target } = event;
  if (!(target instanceof Element)) return;
  if (target.id === "theme") toggleTheme();
  if (target.id === "live") togglePause();
  if (target.id === "help") SHORTCUTS["?"]();
  if (target.matches("dialog [data-cancel]")) {
    event.preventDefault();
    dialog("dialog")?.close();
  }
});

document.addEventListener("input", ({ target }) => {
  if (!(target instanceof HTMLInputElement || target instanceof HTMLSelectElement)) return;
  if (target.form?.hasAttribute("data-instant")) searchSoon(target.form);
  if (target instanceof HTMLInputElement && target.id === "select-page") {
    for (const box of document.querySelectorAll("td input")) {
      if (box instanceof HTMLInputElement) box.checked = target.checked;
    }
  }
});

document.addEventListener("submit", (event) => {
  const { target: form, submitter } = event;
  if (!(form instanceof HTMLFormElement) || !submitter?.matches(".destructive") || form.closest("#confirmation")) return;
  event.preventDefault();
  askConfirmation(form, submitter.getAttribute("formaction") ?? form.action);
});

// The script runs before the body is parsed, so the page never shows in the other theme first.
root.classList.add("has-script");
const theme = storedTheme();
if (theme) root.dataset.theme = theme;
setTimeout(keepRefreshing, REFRESH_PAUSE);
