// Finds `milena` and `milena-sim`: in a package of their own for each platform, or on the PATH.

const { spawn } = require("node:child_process");
const { existsSync, realpathSync, statSync } = require("node:fs");
const { constants } = require("node:os");
const { delimiter, join } = require("node:path");

const PACKAGE = `milena-kafka-${process.platform}-${process.arch}`;

/**
 * The path of `program`: that in MILENA or MILENA_SIM, or else the installed one, or else the one on the PATH.
 * @param {string} program
 */
function find(program) {
  const variable = variableOf(program);
  const path = process.env[variable] || installed(program) || onPath(program);
  if (!path) {
    throw new Error(`cannot find ${program}: put it on the PATH, set ${variable}, or install ${PACKAGE}-VERSION.tgz`);
  }
  return path;
}

/** @param {string} program */
function variableOf(program) {
  return program.toUpperCase().replace("-", "_");
}

/** @param {string} program */
function installed(program) {
  try {
    return require.resolve(`${PACKAGE}/bin/${program}`);
  } catch {
    return undefined;
  }
}

/** @param {string} program */
function onPath(program) {
  // npm puts this package's own launchers on the PATH, and they would start themselves for ever.
  const folders = (process.env.PATH ?? "").split(delimiter).filter((folder) => !folder.endsWith("/.bin"));
  const paths = folders.map((folder) => join(folder, program));
  return paths.find((path) => existsSync(path) && statSync(path).isFile() && !realpathSync(path).endsWith(".js"));
}

/**
 * Runs `program` with the arguments, streams, signals and exit code of this process, for npx.
 * @param {string} program
 */
function run(program) {
  // MILENA may name this launcher, which then has to look elsewhere.
  const env = { ...process.env, [variableOf(program)]: undefined };
  const child = spawn(installed(program) ?? find(program), process.argv.slice(2), { stdio: "inherit", env });

  // A terminal sends Ctrl-C to the child too, and a second signal would cut its clean stop short.
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  child.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
}

module.exports = { find, run };
