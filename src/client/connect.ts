import { realHost } from '../base/host/real/real-host.ts'
import type { ClientTls, Host, Logger } from '../base/host.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import { credentialsOfToken } from '../protocol/frame/signature.ts'
import { abortable } from './async/abortable.ts'
import {
  abortSignal,
  booleanRule,
  checkOptions,
  isRecord,
  LOGGER_RULE,
  objectWithMethods,
  type Rule,
  type RulesOf,
  secret,
  text,
  textOrTexts,
} from './checks.ts'
import { Client } from './client.ts'
import { ClientError, clientErrorOf } from './client-error.ts'
import { ClientInstance } from './cluster/client-instance.ts'
import { namesrvAddresses } from './cluster/namesrv-list.ts'
import { toolConnections, toolTlsNets } from './cluster/tool-connections.ts'
import type { ToolOrigin } from './cluster/tool-origin.ts'
import type { Instrumentation } from './instrumentation/instrumentation.ts'
import { MessageTrace } from './producer/message-trace.ts'

/** Address, identity and credentials of a client. */
export interface ConnectOptions {
  /** Addresses of the NameServers, as `host:port`: a list, or one text separated by `;`. Default: `127.0.0.1:9876`. */
  readonly namesrv?: string | readonly string[]
  /** Logger with pino's methods. Default: none. */
  readonly log?: Logger
  /** Distinguishes clients on one machine. Must be unique within a group. Default: random. */
  readonly instanceName?: string
  /** Access key, the name of the account. Required if the cluster checks permissions. */
  readonly accessKey?: string
  /** Secret key of the account. Signs all requests. */
  readonly secretKey?: string
  /** The token of an identity provider, which needs no keys; or the session token of temporary credentials. */
  readonly securityToken?: string
  /** TLS for all connections: true, or its settings. Default: false. */
  readonly tls?: boolean | TlsOptions
  /** Sends RocketMQ's message trace: true for the topic RMQ_SYS_TRACE_TOPIC, or another topic. Default: false. */
  readonly trace?: boolean | string
  /** Called for each send and handler: `openTelemetry(api)`, or your own. Default: none. */
  readonly instrumentation?: readonly Instrumentation[]
  /** Aborts connecting. */
  readonly signal?: AbortSignal
  /** Clock, network, disk and random numbers, for tests. Its logger replaces `log`. Default: those of this machine. */
  readonly host?: Host
}

/** TLS settings. Certificates and keys are PEM texts. */
export interface TlsOptions {
  /** Certificates of the authorities that signed the server certificates. Default: those of Node.js. */
  readonly ca?: string
  /** Client certificate, for servers that require one. */
  readonly cert?: string
  /** Private key of `cert`. */
  readonly key?: string
  /** Passphrase of an encrypted `key`. */
  readonly passphrase?: string
  /** Host name in the server certificates, if it differs from the address. Default: the host of the address. */
  readonly serverName?: string
  /** Whether server certificates are verified. Default: true. */
  readonly rejectUnauthorized?: boolean
}

/** Address of a NameServer that was started with default settings. */
const NAMESRV_DEFAULT = '127.0.0.1:9876'

/** Rule for PEM options. Node.js also accepts them as bytes and as arrays. */
const pemRule: Rule = {
  expected: 'a PEM text',
  accepts: (value) =>
    typeof value === 'string' ||
    value instanceof Uint8Array ||
    (Array.isArray(value) && value.every(pemRule.accepts)),
  isSecret: true,
}

const tlsRules: RulesOf<TlsOptions> = {
  ca: pemRule,
  cert: pemRule,
  key: pemRule,
  passphrase: secret,
  serverName: text,
  rejectUnauthorized: booleanRule,
}

const connectRules: RulesOf<ConnectOptions> = {
  namesrv: textOrTexts,
  log: LOGGER_RULE,
  instanceName: text,
  accessKey: text,
  secretKey: secret,
  securityToken: secret,
  tls: {
    expected: 'true, false or an object with TLS settings',
    accepts: (value) => typeof value === 'boolean' || isRecord(value),
    fields: tlsRules,
  },
  trace: {
    expected: 'true, false or the name of a topic',
    accepts: (value) => typeof value === 'boolean' || typeof value === 'string',
  },
  instrumentation: {
    expected: 'an array of objects with the methods sending and handling',
    accepts: (value) =>
      Array.isArray(value) && value.every(objectWithMethods('', 'sending', 'handling').accepts),
  },
  signal: abortSignal,
  host: { expected: 'a Host', accepts: (value) => isRecord(value) && 'clock' in value && 'net' in value },
}

const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
}

/**
 * Checks the argument of `connect`, and adds the default address.
 * @throws ClientError invalidParameter
 */
export function connectOptionsOf(
  given: ConnectOptions | string = {},
): ConnectOptions & Required<Pick<ConnectOptions, 'namesrv'>> {
  const options = typeof given === 'string' ? { namesrv: given } : given
  checkOptions(options, connectRules)
  return { ...options, namesrv: options.namesrv ?? NAMESRV_DEFAULT }
}

/**
 * Connects to a cluster through its NameServers.
 * @param options the options, or only the addresses of the NameServers. Default: `127.0.0.1:9876`.
 * @throws ClientError connectionLost when no NameServer can be reached, invalidParameter for an
 *   invalid option or address
 */
export function connect(options?: ConnectOptions | string): Promise<Client> {
  return connectAs(undefined, options)
}

/**
 * Like `connect`, for TernMQ's tools, whose sends and pulls are audited. Not part of the public API.
 * @param origin undefined for an application
 */
export async function connectAs(
  origin: ToolOrigin | undefined,
  options?: ConnectOptions | string,
): Promise<Client> {
  const checked = connectOptionsOf(options)
  try {
    const credentials = credentialsOf(checked)
    const namesrv = namesrvAddresses(checked.namesrv)
    const plain = checked.host ?? realHost(checked.log ?? silentLogger)
    const host = checked.tls
      ? { ...plain, net: plain.net.secured({ client: clientTlsOf(checked.tls) }) }
      : plain
    const { instanceName, signal, trace = false, instrumentation = [] } = checked
    const opening = ClientInstance.open({ host, namesrv, instanceName, instrumentation, credentials, origin })
    const instance = await abortable(opening, signal).catch((error: unknown) => {
      // Close the instance if it finishes opening after the abort.
      if (signal?.aborted) opening.then((late) => late.close()).catch(() => undefined)
      throw error
    })
    if (trace) instance.instruments.add(new MessageTrace(instance, trace === true ? undefined : trace))
    const client = new Client(instance)
    if (origin) toolConnections.set(client, instance.remoting)
    if (origin && host !== plain) toolTlsNets.set(client, host.net)
    return client
  } catch (error) {
    if (checked.signal?.aborted && error === checked.signal.reason) throw error
    throw clientErrorOf(error)
  }
}

/** Converts the `tls` option for the network layer. Not part of the public API. */
export function clientTlsOf(tls: true | TlsOptions): ClientTls {
  const {
    ca,
    cert,
    key,
    passphrase,
    serverName,
    rejectUnauthorized = true,
  }: TlsOptions = tls === true ? {} : tls
  const credentials = { trusted: ca, certificate: cert, privateKey: key, passphrase }
  return { verifiesServer: rejectUnauthorized, serverName, credentials }
}

function credentialsOf({ accessKey, secretKey, securityToken }: ConnectOptions): Credentials | undefined {
  if (accessKey === undefined && secretKey === undefined)
    return securityToken ? credentialsOfToken(securityToken) : undefined
  if (accessKey && secretKey) return { accessKey, secretKey, securityToken }
  throw new ClientError('invalidParameter', 'Set both accessKey and secretKey; only one is set.')
}
