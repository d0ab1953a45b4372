import type { Setting, ValuesOf } from '../../base/setting.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import type { Service, ServiceContext } from './service.ts'

/** Settings of any type, by name. */
export type SettingTable = Readonly<
  Record<string, Omit<Setting<unknown>, 'print'> & Pick<Setting<never>, 'print'>>
>

/** All that a server needs to know of a wire protocol. Each command reads it, so it must be cheap to create. */
export interface Protocol<Table extends SettingTable = SettingTable> {
  /** Key in logs and in messages between brokers: `mqtt`. */
  readonly name: string
  /** Name for users: `MQTT`. */
  readonly title: string
  /** What messages and the heading of its settings call its clients: `MQTT clients`. */
  readonly clients: string
  readonly settings: Table
  readonly listener: ListenerSpec
  /** For the tools. Default: they show names and messages as they are stored. */
  readonly dialect?: Dialect
  /**
   * What a Raft follower does with a connection. `proxy`: it pipes the bytes to the leader. `serve`: its own gateway
   * responds. `relay`: `Service.relay` passes single requests on, which only the protocol of the main port does.
   * A slave always has its own gateway.
   */
  readonly atFollower: 'proxy' | 'serve' | 'relay'
  /**
   * Whether the gateway itself holds responses until their commit (`Caller.afterCommit`), which saves Raft entries.
   * Default: at a Raft leader, its connections hold all output. No effect with `relay`, whose router holds the output.
   */
  readonly awaitsCommits?: boolean
  /** Whether other groups pass clients on to its gateway (`PassedClients`). A leader serves these also if the port is off. */
  readonly crossesGroups?: boolean
  /** Whether these settings name files that `Service.reload` reads again. */
  hasFiles?(values: ValuesOf<SettingTable>): boolean
  /** Called once in each process with a broker, also if the port is off. */
  start(context: ServiceContext<ValuesOf<Table>>): Service
}

/** The port of a protocol. */
export interface ListenerSpec {
  /** Name of the port in errors: `the listener for MQTT clients`. */
  readonly what: string
  /** Name of the setting with the port. 0: any free port. -1: none. */
  readonly portSetting: string
  /** Name of the setting with the `host:port` that clients get. Default: the broker's host with the port. */
  readonly addressSetting?: string
  /**
   * Name of a setting with one of `PORT_MODES`, for a port that is open by default. The mode is `required` by
   * default if the port is set.
   */
  readonly modeSetting?: string
  /** Further ports with the same service, by their distance. They exist only if the port is not 0. */
  readonly aliases?: readonly { readonly what: string; readonly distance: number }[]
  /** Further ports with the same service, each with its setting. Any of them turns the protocol on. Not with `brokerDistance`. */
  readonly morePorts?: readonly Omit<NamedPort, 'port'>[]
  /** The conventional port, and the programs that probably hold it if it is in use. */
  readonly usual?: { readonly port: number; readonly holders: string }
  /** Set if clients use TLS by default. The port then has a self-signed certificate, unless the operator sets one. */
  readonly defaultTls?: { readonly alpn: readonly string[] }
  /** Whether its own settings make all clients log in. It may then be open to a network without authentication. */
  requiresLogin?(values: ValuesOf<SettingTable>): boolean
  /** Whether the gateway uses `Connection.tls`. A follower then passes it on, so clients must speak first. */
  readonly readsTls?: boolean
  /** Whether the gateway is loaded and created for its first client, instead of at the start. */
  readonly isLazy?: boolean
  /** Longest time for which a connection waits for a gateway or a leader. Default: 4 s. */
  readonly waitMsMax?: number
  /** Whether a connection that gets neither is reset, instead of closed. */
  readonly resetsUnserved?: boolean
  /**
   * With `--shards` and `--replicas`, each later broker has this port at this distance from its main port (2 to 7).
   * Default: the brokers have consecutive ports. With `crossesGroups`, only those of the first shard have one.
   */
  readonly brokerDistance?: number
  /** Whether the consecutive ports of later brokers are below the first one. */
  readonly countsDown?: boolean
  /** How a start prints the addresses for clients. Default: joined by commas, in the log field `NAMEAddresses`. */
  readonly shown?: { readonly separator: string; readonly hint: string; readonly logField: string }
}

/** `optional`: if the port is in use, the broker starts without it. */
export const PORT_MODES = ['disabled', 'optional', 'required'] as const

/** A port number with its purpose and its setting, for errors. */
export interface NamedPort {
  readonly what: string
  readonly setting: string
  readonly port: number
  /** Whether plain connections are closed, whatever `tlsServerMode` says. */
  readonly isTlsOnly?: boolean
  /** Whether it is for clients in the network of the brokers, which get direct addresses. It requires the first port. */
  readonly isDirect?: boolean
}

/** What the settings say about a listener. */
export interface ListenerValues {
  readonly port: number
  /** Those of `morePorts` that are set. */
  readonly more: readonly NamedPort[]
  /** Empty if it is not set. */
  readonly address: string
  readonly mode: (typeof PORT_MODES)[number]
}

/** Whether NameServers, tools and other brokers use the port of this protocol too. */
export function hasMainPort({ atFollower }: Protocol): boolean {
  return atFollower === 'relay'
}

/** The name of the setting with the address of all ports of a protocol. The server declares it. */
export function bindSettingOf(protocol: Protocol): string {
  return hasMainPort(protocol) ? 'bindAddress' : `${protocol.name}BindAddress`
}

export function listenerValues(
  { addressSetting = '', modeSetting = '', morePorts = [], portSetting }: ListenerSpec,
  values: ValuesOf<SettingTable>,
): ListenerValues {
  const port = Number(values[portSetting])
  const more = morePorts
    .map((each) => ({ ...each, port: Number(values[each.setting]) }))
    .filter((each) => each.port >= 0)
  const isOff = port < 0 && more.length === 0
  const mode = PORT_MODES.find((each) => each === values[modeSetting]) ?? (isOff ? 'disabled' : 'required')
  return { port, more, address: String(values[addressSetting] ?? ''), mode }
}

/** Returns all ports of a listener that is on. Clients are told the first. */
export function namedPorts(
  { aliases = [], portSetting: setting, what }: ListenerSpec,
  { more, port }: ListenerValues,
): [NamedPort, ...NamedPort[]] {
  if (port < 0 && more[0]) return [more[0], ...more.slice(1)]
  const others = aliases.map((alias) => ({ what: alias.what, setting, port: port + alias.distance }))
  return [{ what, setting, port }, ...others.filter((alias) => port > 0 && alias.port > 0), ...more]
}
