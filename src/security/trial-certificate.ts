import type { TrialCertificate } from '../admin/store-tool.ts'
import { replaceFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import { isIP } from '../base/host/ip-version.ts'
import type { Host } from '../base/host.ts'
import { LOOPBACK_NAMES, selfSigned } from './self-signed.ts'

const DAY_MS = 86_400_000
const VALID_MS = 90 * DAY_MS

/**
 * A valid host name. Allows underscores, for Docker Compose, but no numeric last label, as in a mistyped IP address.
 */
const HOST_NAME = /^(?=.{1,253}$)(\*\.)?([\w-]{1,63}\.)*(?!\d+$)[\w-]{1,63}$/

/**
 * Writes a key, a self-signed certificate for loopback and `hosts`, and a copy of it for clients.
 * @throws MqError invalidParameter for an invalid host; refused if one of the files exists
 */
export async function createTrialCertificate(
  { clock, disk, random }: Pick<Host, 'clock' | 'disk' | 'random'>,
  dir: string,
  hosts: readonly string[],
): Promise<TrialCertificate> {
  const wrong = hosts.find((name) => name.includes('%') || (isIP(name) === 0 && !HOST_NAME.test(name)))
  if (wrong !== undefined)
    throw new MqError(
      'invalidParameter',
      `--host must be a host name or an IP address, without a port, got "${wrong.slice(0, 100)}"`,
    )
  if (disk.statSync(dir)?.isDirectory === false)
    throw new MqError('refused', `${dir} is a file. Give a folder.`)
  const paths = { certificate: `${dir}/server.pem`, key: `${dir}/server.key`, trusted: `${dir}/ca.pem` }
  const taken = Object.values(paths).find((path) => disk.statSync(path))
  if (taken !== undefined)
    throw new MqError('refused', `${taken} exists already. Delete it, or give another folder.`)
  const names = [...new Set([...LOOPBACK_NAMES, ...hosts])]
  // Backdate the certificate by a day, in case a client's clock is behind.
  const [fromMs, untilMs] = [clock.nowMs() - DAY_MS, clock.nowMs() + VALID_MS]
  const pem = Buffer.from(selfSigned({ names, fromMs, untilMs, serial: random.bytes(16) }))
  const keyAt = pem.lastIndexOf('-----BEGIN')
  disk.mkdirSync(dir)
  await replaceFile(disk, paths.key, pem.subarray(keyAt))
  for (const path of [paths.certificate, paths.trusted]) await replaceFile(disk, path, pem.subarray(0, keyAt))
  return { ...paths, names, untilMs }
}
