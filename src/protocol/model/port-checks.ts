export const MARK_BYTES = 8

/** How `ternmq doctor` checks the port of a protocol. Keys are those of a broker's runtime information. */
export interface PortChecks {
  /** See `Protocol`. */
  readonly title: string
  readonly clients: string
  /** See `ListenerSpec`. A port with a mode may be unreachable, unless it is required or has an address. */
  readonly addressSetting: string
  readonly modeSetting?: string
  /** Has the `host:port` that clients get. Missing if the port is off. */
  readonly addressKey: string
  /** Has the reason why the port is off. */
  readonly offKey?: string
  /** Has a warning about the settings for its clients. */
  readonly warningKey?: string
  /** Has the marks of the last probes, joined by spaces. */
  readonly marksKey: string
  /** `key` has the topics that are refused as static or on several brokers, joined by spaces. */
  readonly refusedTopics?: { readonly key: string; readonly portSetting: string }
  /** Whether a Raft member reads nothing at the port while there is no leader. */
  readonly needsLeader?: boolean
  /** Returns the bytes from which the port reads a mark. */
  encodeProbe(mark: string): Buffer
  /** Returns the addresses in the routes of a master, if the protocol has routes. */
  routedAddresses?(brokerName: string, ask: AskBroker): Promise<readonly string[] | undefined>
  /** Returns the problems that result from brokers without the port. */
  checkCoverage(brokers: readonly CheckedBroker[]): readonly Problem[]
}

/** A replica without the port cannot serve the clients when it takes over. */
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
  /** Its runtime information. */
  readonly info: ReadonlyMap<string, string>
  readonly brokerName: string
  readonly address: string
  readonly isMaster: boolean
  readonly hasPort: boolean
  /** Whether clients of the protocol are connected to it. */
  readonly hasClients: boolean
}

export interface Problem {
  /** Whether it can be intended, so that the command succeeds. */
  readonly isHint?: boolean
  readonly what: string
  readonly finding: string
  readonly todo: string
}
