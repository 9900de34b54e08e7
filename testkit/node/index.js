// Kafka brokers for tests; types.d.ts describes them. This is CommonJS, which every test runner loads.

const { spawn } = require("node:child_process");
const { once } = require("node:events");
const http = require("node:http");
const { createInterface } = require("node:readline");
const { text } = require("node:stream/consumers");
const { find } = require("./programs.js");

/** @import * as Api from "./types" */

/** @type {typeof Api.startBroker} */
async function startBroker(options = {}) {
  const { server } = await start("milena", ["test-broker", ...flags(options)]);
  return server;
}

/** @type {typeof Api.startBrokerWithCompanions} */
async function startBrokerWithCompanions(options = {}) {
  const { server, addresses } = await start("milena", ["test-broker", "--all", ...flags(options)]);
  return { ...server, ...addresses };
}

/** @type {typeof Api.startCluster} */
async function startCluster({ nodes = 3, seed = 1, ...options } = {}) {
  const command = ["serve", "--for-tests", `--nodes=${nodes}`, `--seed=${seed}`];
  const { server, addresses } = await start("milena-sim", [...command, ...flags(options)]);
  const { api, registry } = addresses;

  return {
    ...server,
    api,
    registry,
    fault: (kind, node, fields) => call(api, "POST", "/faults", { kind, node, ...fields }),
    heal: () => call(api, "POST", "/heal"),
    call: (method, path, fields) => call(api, method, path, fields),
  };
}

/** @param {Api.Options} options */
function flags({ topics = [], settings = {}, ...others }) {
  const [unknown] = Object.keys(others);
  if (unknown) {
    throw new TypeError(`unknown option: ${unknown}`);
  }
  if (!Array.isArray(topics)) {
    throw new TypeError('topics must be a list, such as ["orders:6"]');
  }

  return [
    ...topics.map((topic) => `--topic=${topic}`),
    ...Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`),
  ];
}

/**
 * Starts a server, and waits for its line of addresses.
 * @param {string} program
 * @param {string[]} args
 */
async function start(program, args) {
  // The server ends when its standard input closes, even if this process is killed. It is detached,
  // so that a SIGKILL for the runner's process group does not keep it from removing its data.
  const child = spawn(find(program), args, { detached: true });
  await once(child, "spawn");

  let log = "";
  child.stderr.setEncoding("utf8").on("data", (chunk) => {
    log += chunk;
  });
  const ended = once(child, "close");
  const failure = () => new Error(`${program} has ended with status ${child.exitCode ?? child.signalCode}:\n${log}`);

  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), ended.then(() => [])]);
  if (line === undefined) {
    throw failure();
  }

  // A server that nobody stops must not keep the runner from ending.
  const pipes = /** @type {import("node:net").Socket[]} */ ([child.stdin, child.stdout, child.stderr]);
  const handles = [child, ...pipes];
  for (const handle of handles) {
    handle.unref();
  }

  async function stop() {
    for (const handle of handles) {
      handle.ref();
    }
    child.stdin.destroy();

    await ended;
    if (child.exitCode !== 0) {
      throw failure();
    }
  }

  const addresses = JSON.parse(line);
  /** @type {Api.Server} */
  const server = {
    bootstrap: addresses.bootstrap,
    brokers: addresses.bootstrap.split(","),
    log: () => log,
    stop,
    [Symbol.asyncDispose]: stop,
  };
  return { server, addresses };
}

/**
 * Sends a request to a cluster's API. It avoids `fetch`, which tests often replace.
 * @param {string} api
 * @param {string} method
 * @param {string} path
 * @param {Api.Fields} fields
 */
async function call(api, method, path, fields = {}) {
  const body = JSON.stringify(fields);
  const headers = { "content-length": Buffer.byteLength(body) };
  const request = http.request(api + path, { method, headers, agent: false }).end(body);

  const [response] = await once(request, "response");
  const answer = await text(response);
  if (response.statusCode !== 200) {
    throw new Error(`${method} ${path}: ${answer}`);
  }
  return response.headers["content-type"] === "application/json" ? JSON.parse(answer) : answer;
}

module.exports = { startBroker, startBrokerWithCompanions, startCluster };
