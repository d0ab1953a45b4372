import { errnoOf, MqError } from '../../base/errors.ts'
import type { Endpoint } from '../../base/host.ts'
import { protocols } from '../protocols.ts'
import { flagName } from './config.ts'

/** The programs that usually occupy well-known ports, for "port in use" errors. */
const USUAL_PORT_OWNERS: ReadonlyMap<number, string> = new Map([
  ...protocols.flatMap(({ listener: { usual } }) => (usual ? [[usual.port, usual.holders] as const] : [])),
  [8082, "another TernMQ (its httpPort) or RocketMQ's dashboard"],
  [10912, 'another TernMQ or RocketMQ (its haListenPort)'],
])

/** What a port is for and which setting selects it, for error messages. */
export interface PortUse {
  /** The listener's name in error messages, such as `the NameServer`. */
  readonly what: string
  /** The port's setting, or `port` for the flag of `ternmq dashboard` and `ternmq mcp`. */
  readonly setting: string
  /** The setting for the bind address. Default: bindAddress. */
  readonly addressSetting?: string
}

/**
 * Runs `listen`, and rewrites its errors to name the setting that the user should change.
 * @param platform the operating system, as in `process.platform`
 * @throws MqError portTaken; badSetting when this machine does not have the address, or the user may not use the port
 */
export async function listenFor<Result>(
  { what, setting, addressSetting = 'bindAddress' }: PortUse,
  { host, port }: Endpoint,
  listen: () => Promise<Result>,
  platform: string = process.platform,
): Promise<Result> {
  try {
    return await listen()
  } catch (error) {
    const errno = errnoOf(error)
    if (errno === 'EADDRINUSE' || (error instanceof MqError && error.kind === 'portTaken')) {
      throw new MqError(
        'portTaken',
        `port ${port} on ${host} is in use, but ${what} needs it: ${USUAL_PORT_OWNERS.get(port) ?? 'another TernMQ'} may hold it. Stop that program, or choose another port with --${flagName(setting)}`,
        { cause: error },
      )
    }
    if (errno === 'EADDRNOTAVAIL' || errno === 'ENOTFOUND') {
      throw new MqError(
        'badSetting',
        `this machine does not have the address ${host}: set --${flagName(addressSetting)} to one of its addresses`,
        { cause: error },
      )
    }
    if (errno === 'EACCES') {
      const reason =
        platform === 'win32'
          ? `Windows has reserved port ${port}, for example for Hyper-V: set --${flagName(setting)} to a port outside the ranges ` +
            'that "netsh interface ipv4 show excludedportrange protocol=tcp" shows'
          : `this user may not listen on port ${port}: set --${flagName(setting)} to a port above 1023`
      throw new MqError('badSetting', reason, { cause: error })
    }
    throw error
  }
}
