/// <reference lib="esnext.disposable" />

/** Starts one broker. */
export function startBroker(options?: Options): Promise<Server>;

/** Starts a broker with a Schema Registry, a Connect worker, a SQL server and the console. */
export function startBrokerWithCompanions(options?: Options): Promise<BrokerWithCompanions>;

/** Starts a simulated cluster that fails on command. */
export function startCluster(options?: ClusterOptions): Promise<Cluster>;

export type Fields = Record<string, string | number | boolean>;

export interface Options {
  /** The topics that exist from the start, as `NAME` or `NAME:PARTITIONS`. */
  topics?: readonly string[];
  /** Settings of the brokers, under Kafka's keys. */
  settings?: Fields;
}

export interface ClusterOptions extends Options {
  /** The number of nodes; 3 by default. */
  nodes?: number;
  /** The seed of the first leaders and of drawn faults; 1 by default. */
  seed?: number;
}

/** A process with free ports and temporary data. At the latest, it ends with this process. */
export interface Server extends AsyncDisposable {
  /** The value for `bootstrap.servers`. */
  readonly bootstrap: string;
  /** The same addresses as a list, as KafkaJS takes them. */
  readonly brokers: string[];
  /** What the server has written to its standard error so far. */
  log(): string;
  /** Ends the server and removes its data. Rejects if the server has failed. */
  stop(): Promise<void>;
}

/** A broker, with the URL of each companion. */
export interface BrokerWithCompanions extends Server {
  readonly registry: string;
  readonly connect: string;
  readonly sql: string;
  readonly console: string;
}

export interface Cluster extends Server {
  /** The URL of the HTTP API that causes faults. */
  readonly api: string;
  /** The URL of a Schema Registry, which starts at its first request. */
  readonly registry: string;
  /** Resolves once the fault has begun: `fault("kill", "leader:orders-0", { down: "2s" })`. */
  fault(kind: string, node: number | string, fields?: Fields): Promise<void>;
  /** Ends all faults, and resolves once the cluster has recovered. */
  heal(): Promise<void>;
  /** Sends any request of the API, and resolves to its JSON. */
  call<T = unknown>(method: "GET" | "POST" | "DELETE", path: string, fields?: Fields): Promise<T>;
}
