export const PROBE_ID_BYTES = 8

/** How `ternmq doctor` checks a protocol's port. The `...Key` fields name keys of a broker's runtime information. */
export interface PortChecks {
  /** The protocol's name for messages to users. */
  readonly title: string
  readonly clients: string
  /**
   * The name of the setting with the port's advertised address. An optional port may be unreachable, unless this is set
   * or its mode is `required`.
   */
  readonly addressSetting: string
  readonly modeSetting?: string
  /** Runtime info key of the `host:port` that clients get. The key is missing if the port is off. */
  readonly addressKey: string
  /** Runtime info key of the reason why the port is off. */
  readonly offKey?: string
  /** Runtime info key of a warning about the settings for this protocol's clients. */
  readonly warningKey?: string
  /** Runtime info key of the ids of the last probes that the port received, joined by spaces. */
  readonly marksKey: string
  /** `key` is the runtime info key of the topics refused to this protocol: static ones, or on several brokers. */
  readonly refusedTopics?: { readonly key: string; readonly portSetting: string }
  /** Whether a Raft member reads nothing from this port while its group has no leader. */
  readonly needsLeader?: boolean
  /** Encodes a probe request with the id `mark`, which the port records when it receives it. */
  encodeProbe(mark: string): Buffer
  /** Returns the addresses in the routes of a master, if the protocol has routes. */
  routedAddresses?(brokerName: string, ask: AskBroker): Promise<readonly string[] | undefined>
  /** Returns the problems that result from brokers without the port. */
  checkCoverage(brokers: readonly CheckedBroker[]): readonly Problem[]
}

/** Reports replicas that lack the port, and so cannot serve the protocol's clients after a takeover. */
export function replicasWithoutPort(
  brokers: readonly CheckedBroker[],
  { setting, title }: { readonly title: string; readonly setting: string },
): Problem[] {
  const served = new Set(brokers.filter(({ hasPort }) => hasPort).map(({ brokerName }) => brokerName))
  return brokers
    .filter(({ brokerName, hasPort }) => !hasPort && served.has(brokerName))
    .map(({ address, brokerName }) => ({
      what: `${title} of ${brokerName}`,
      finding: `${address} has no port for ${title} clients, so they cannot work while it is the master or leader`,
      todo: `set ${setting} on all brokers of this name, and restart those that you change`,
    }))
}

/** Sends a request to the broker, and returns the body of its response. */
type AskBroker = (code: number, fields?: Readonly<Record<string, string>>) => Promise<Buffer>

export interface CheckedBroker {
  readonly cluster: string
  /** The broker's runtime information. */
  readonly info: ReadonlyMap<string, string>
  readonly brokerName: string
  readonly address: string
  readonly isMaster: boolean
  readonly hasPort: boolean
  /** Whether clients of the protocol are connected to the broker. */
  readonly hasClients: boolean
}

export interface Problem {
  /** Whether the finding may be intended, so that the command still succeeds. */
  readonly isHint?: boolean
  readonly what: string
  readonly finding: string
  readonly todo: string
}
