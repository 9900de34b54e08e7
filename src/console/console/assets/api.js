// Calls the console's JSON API. A failure is an Error whose message is a sentence for the user.

/** By default, nginx and Apache take 8 KiB. */
const MAX_ADDRESS_CHARACTERS = 4000;

export function get(route, parameters, signal) {
  const url = address(route, parameters);
  if (url.length <= MAX_ADDRESS_CHARACTERS || !["records", "record"].includes(route)) {
    return call(url, { signal });
  }

  // A console that does not know its own origin refuses every POST.
  const body = Object.fromEntries(new URL(url).searchParams);
  return post(route, {}, body, signal).catch((error) => {
    if (error.cause !== 403) {
      throw error;
    }
    return call(url, { signal }).catch(() => Promise.reject(error));
  });
}

export function post(route, parameters, body, signal, reviver) {
  const headers = { "Content-Type": "application/json" };
  return call(address(route, parameters), { method: "POST", headers, body: JSON.stringify(body), signal }, reviver);
}

/** Relative to the page, so that a proxy can serve the console under any path. */
export function address(route, parameters = {}) {
  return new URL(`api/${route}${query(parameters)}`, location.origin + location.pathname).href;
}

/** `?a=1&b=2`, without the parameters that are null or undefined. */
export function query(parameters) {
  const present = Object.entries(parameters).filter(([, value]) => value !== null && value !== undefined);
  const text = new URLSearchParams(present).toString().replaceAll("+", "%20");
  return text === "" ? "" : `?${text}`;
}

async function call(url, options, reviver = keepLargeIntegers) {
  let response;
  let text;
  try {
    response = await fetch(url, options);
    text = await response.text();
  } catch (error) {
    throw options.signal?.aborted ? error : new Error("The console's server does not answer.");
  }

  if (!response.ok) {
    throw new Error(reasonOf(text) ?? `The console's server answered with status ${response.status}.`, { cause: response.status });
  }
  return JSON.parse(text, reviver);
}

function reasonOf(text) {
  try {
    return JSON.parse(text).error;
  } catch {
    // A proxy in between answers in its own format.
    return null;
  }
}

/** A number would lose the last digits of a 64-bit id. */
function keepLargeIntegers(_key, value, context) {
  const isRounded = Number.isInteger(value) && !Number.isSafeInteger(value);
  return isRounded && /^-?\d+$/.test(context?.source) ? context.source : value;
}
