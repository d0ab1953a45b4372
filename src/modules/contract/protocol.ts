import type { Setting, ValuesOf } from '../../base/setting.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import type { Service, ServiceContext } from './service.ts'

/** Setting definitions of any type, by name. */
export type SettingTable = Readonly<
  Record<string, Omit<Setting<unknown>, 'print'> & Pick<Setting<never>, 'print'>>
>

/** Describes a wire protocol to the server. Every CLI command reads it, so it must be cheap to create. */
export interface Protocol<Table extends SettingTable = SettingTable> {
  /** Identifier in logs and in messages between brokers, such as `mqtt`. */
  readonly name: string
  /** Display name, such as `MQTT`. */
  readonly title: string
  /** Name for the protocol's clients in messages and settings headings, such as `MQTT clients`. */
  readonly clients: string
  readonly settings: Table
  readonly listener: ListenerSpec
  /** How admin tools show this protocol's names and messages. Default: as they are stored. */
  readonly dialect?: Dialect
  /**
   * What a Raft follower does with a connection. `proxy`: it pipes the bytes to the leader. `serve`: its own gateway
   * responds. `relay`: `Service.relay` passes single requests on, which only the protocol of the main port does.
   * A slave always has its own gateway.
   */
  readonly atFollower: 'proxy' | 'serve' | 'relay'
  /**
   * Whether the gateway itself delays responses until their commit (`Caller.afterCommit`), which saves Raft entries.
   * Default: a Raft leader's connections delay all output. Ignored with `relay`, whose router delays the output.
   */
  readonly awaitsCommits?: boolean
  /** Whether other broker groups proxy clients here (`ProxiedClients`). A leader serves them even with the port off. */
  readonly crossesGroups?: boolean
  /** Whether these settings name files that `Service.reload` reads again. */
  hasFiles?(values: ValuesOf<SettingTable>): boolean
  /** Creates the protocol's service. Called once in each broker process, even if the port is off. */
  start(context: ServiceContext<ValuesOf<Table>>): Service
}

/** Declares a protocol's listening ports and the settings that configure them. */
export interface ListenerSpec {
  /** Name of the port in errors: `the listener for MQTT clients`. */
  readonly what: string
  /** Name of the setting with the port. 0: any free port. -1: none. */
  readonly portSetting: string
  /** Name of the setting with the advertised `host:port`. Default: the broker's host with the port. */
  readonly addressSetting?: string
  /**
   * Name of a setting with one of `PORT_MODES`, for a port that is open by default. The mode is `required` by
   * default if the port is set.
   */
  readonly modeSetting?: string
  /** More ports for the same service, at fixed offsets from the first port. Absent if that is configured as 0. */
  readonly aliases?: readonly { readonly what: string; readonly distance: number }[]
  /** More ports, each with its own setting. Any of them enables the protocol. Not usable with `brokerDistance`. */
  readonly morePorts?: readonly Omit<NamedPort, 'port'>[]
  /** The conventional port, and the programs that probably hold it if it is in use. */
  readonly usual?: { readonly port: number; readonly holders: string }
  /** Set if clients use TLS by default. The port then has a self-signed certificate, unless the operator sets one. */
  readonly defaultTls?: { readonly alpn: readonly string[] }
  /** Whether the protocol's settings force all clients to log in. It may then be exposed with authentication off. */
  requiresLogin?(values: ValuesOf<SettingTable>): boolean
  /** Whether the gateway reads the TLS details. Followers then forward them, so clients must send first. */
  readonly readsTls?: boolean
  /** Whether the gateway is loaded and created for its first client, instead of at the start. */
  readonly isLazy?: boolean
  /** Longest time for which a connection waits for a gateway or a leader. Default: 4 s. */
  readonly waitMsMax?: number
  /** Whether a connection that gets no gateway or leader is reset, instead of closed normally. */
  readonly resetsUnserved?: boolean
  /**
   * With `--shards` and `--replicas`, the offset (2 to 7) of this port from each later broker's main port. Default: the
   * brokers get consecutive ports. With `crossesGroups`, only the first shard's brokers get one.
   */
  readonly brokerDistance?: number
  /** Whether later brokers get consecutive ports below the first broker's port, instead of above it. */
  readonly countsDown?: boolean
  /** How startup prints the client addresses. Default: joined by commas, in the log field `NAMEAddresses`. */
  readonly shown?: { readonly separator: string; readonly hint: string; readonly logField: string }
}

/** Modes of a port. `optional`: if the port is in use, the broker starts without it. */
export const PORT_MODES = ['disabled', 'optional', 'required'] as const

/** A port number with its purpose and setting name, for error messages. */
export interface NamedPort {
  readonly what: string
  readonly setting: string
  readonly port: number
  /** Whether plain connections are closed, whatever `tlsServerMode` says. */
  readonly isTlsOnly?: boolean
  /** Whether the port serves clients inside the brokers' network, which are given internal addresses. */
  readonly isDirect?: boolean
}

/** The configured values of a listener. */
export interface ListenerValues {
  readonly port: number
  /** The entries of `morePorts` that are configured. */
  readonly more: readonly NamedPort[]
  /** The configured `host:port` to advertise; empty if not set. */
  readonly address: string
  readonly mode: (typeof PORT_MODES)[number]
}

/** Whether this protocol owns the main port, which NameServers, tools and other brokers use too. */
export function hasMainPort({ atFollower }: Protocol): boolean {
  return atFollower === 'relay'
}

/** Returns the name of the setting with a protocol's bind address. The server declares this setting. */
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

/** Returns all ports of an enabled listener. The first is advertised to clients. */
export function namedPorts(
  { aliases = [], portSetting: setting, what }: ListenerSpec,
  { more, port }: ListenerValues,
): [NamedPort, ...NamedPort[]] {
  if (port < 0 && more[0]) return [more[0], ...more.slice(1)]
  const others = aliases.map((alias) => ({ what: alias.what, setting, port: port + alias.distance }))
  return [{ what, setting, port }, ...others.filter((alias) => port > 0 && alias.port > 0), ...more]
}
