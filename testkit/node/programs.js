// Finds `milena` and `milena-sim`. They are in a package of their own for each platform.

const { spawn } = require("node:child_process");
const { constants } = require("node:os");

/**
 * The path of `program`: that in MILENA or MILENA_SIM, or else the installed one.
 * @param {string} program
 */
function find(program) {
  return process.env[program.toUpperCase().replace("-", "_")] || installed(program);
}

/** @param {string} program */
function installed(program) {
  const name = `milena-kafka-${process.platform}-${process.arch}`;
  try {
    return require.resolve(`${name}/bin/${program}`);
  } catch (cause) {
    throw new Error(`cannot find ${program}: install ${name}-VERSION.tgz beside milena-kafka`, { cause });
  }
}

/**
 * Runs `program` with the arguments, streams, signals and exit code of this process, for npx.
 * @param {string} program
 */
function run(program) {
  const child = spawn(installed(program), process.argv.slice(2), { stdio: "inherit" });

  // A terminal sends Ctrl-C to the child too, and a second signal would cut its clean stop short.
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  child.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
}

module.exports = { find, run };
