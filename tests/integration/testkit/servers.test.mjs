// The package in testkit/node. tests/integration/test_testkit.py runs this.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { startBroker, startBrokerWithCompanions, startCluster } from "../../../testkit/node/index.js";

test("a broker has its topics and companions", async () => {
  const broker = await startBrokerWithCompanions({ topics: ["orders:2"] });

  const topics = execFileSync(String(process.env.MILENA), ["topic", "list", "-b", broker.bootstrap]);
  assert.match(String(topics), /orders/);
  const subjects = await fetch(`${broker.registry}/subjects`);
  assert.deepEqual(await subjects.json(), []);

  await broker.stop();
  assert.match(broker.log(), /standard input is closed/);
  await broker[Symbol.asyncDispose]();
});

test("a cluster fails on command", async (t) => {
  const cluster = await startCluster({ nodes: 2 });
  t.after(cluster.stop);
  assert.equal(cluster.brokers.length, 2);

  await cluster.fault("kill", 2, { down: "1h" });
  assert.match(JSON.stringify(await cluster.call("GET", "/history")), /kill n2/);
  await cluster.heal();
  assert.doesNotMatch(JSON.stringify(await cluster.call("GET", "/cluster")), /"up":false/);

  await assert.rejects(cluster.fault("meteor", 1), /meteor/);
});

test("a failed start gives its reason", async () => {
  await assert.rejects(startBroker({ settings: { "num.partitions": "many" } }), /num.partitions/);
  // @ts-expect-error: only a cluster has nodes.
  await assert.rejects(startBroker({ nodes: 3 }), /unknown option: nodes/);
});

test("a broker that nobody stops lets the runner end", async () => {
  await startBroker();
});
