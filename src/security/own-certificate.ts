import { createPrivateKey, X509Certificate } from 'node:crypto'
import { dirname } from 'node:path'
import { readFile, replaceFile } from '../base/atomic-file.ts'
import { messageOf } from '../base/errors.ts'
import { isIP } from '../base/host/ip-version.ts'
import type { Host, TlsCredentials } from '../base/host.ts'
import { CERTIFICATE_FILE } from './security-files.ts'
import { LOOPBACK_NAMES, selfSigned } from './self-signed.ts'

const DAY_MS = 86_400_000

/** Apple's systems refuse more than 825 days. */
const VALID_MS = 730 * DAY_MS

/** A certificate is replaced this long before it expires. */
const RENEWAL_MS = 30 * DAY_MS

/** A certificate with its key. */
interface Kept {
  readonly credentials: TlsCredentials
  readonly renewAtMs: number
}

/**
 * The certificate of a broker that has none from its operator. It is created when it is needed, and kept in
 * the store. Like all files there, only the user of the process can read it.
 */
export class OwnCertificate {
  readonly path: string
  /** Resolves when the newest certificate is on disk, or when that has failed. */
  saved: Promise<void> = Promise.resolve()
  readonly #host: Pick<Host, 'clock' | 'disk' | 'log' | 'random'>
  readonly #names: readonly string[]
  #kept: Kept | undefined

  /** @param advertised the host that clients connect to */
  constructor(host: Pick<Host, 'clock' | 'disk' | 'log' | 'random'>, storeDir: string, advertised: string) {
    this.#host = host
    this.path = CERTIFICATE_FILE.pathIn(storeDir)
    // a certificate has no place for the zone of an IPv6 address
    this.#names = [...new Set([...LOOPBACK_NAMES, advertised.replace(/%.*/, '')])]
  }

  /** Reads, creates or renews the certificate if necessary. */
  get credentials(): TlsCredentials {
    if (!this.#kept) {
      this.#kept = this.#read() ?? this.#create()
      this.#host.log.warn(
        { path: this.path },
        'gRPC uses a self-signed certificate: connections are encrypted, but clients cannot verify the broker. To use your own, set tlsServerCertPath and tlsServerKeyPath',
      )
    }
    if (this.#host.clock.nowMs() >= this.#kept.renewAtMs) this.#kept = this.#create()
    return this.#kept.credentials
  }

  #read(): Kept | undefined {
    const { clock, disk, log } = this.#host
    try {
      const pem = readFile(disk, this.path)?.toString()
      if (pem === undefined) return undefined
      const certificate = new X509Certificate(pem)
      if (!certificate.checkPrivateKey(createPrivateKey(pem)) || !certificate.verify(certificate.publicKey))
        throw new Error('its key does not match')
      const hasName = (name: string): boolean =>
        (isIP(name) > 0 ? certificate.checkIP(name) : certificate.checkHost(name)) !== undefined
      const isUsable = this.#names.every(hasName) && Date.parse(certificate.validFrom) <= clock.nowMs()
      return isUsable ? keptOf(pem, Date.parse(certificate.validTo)) : undefined
    } catch (error) {
      log.warn(
        { path: this.path, error: messageOf(error) },
        'the self-signed certificate cannot be read, and is replaced',
      )
      return undefined
    }
  }

  #create(): Kept {
    const { clock, log, random } = this.#host
    const nowMs = clock.nowMs()
    // the clock of a client may be behind
    const [fromMs, untilMs] = [nowMs - DAY_MS, nowMs + VALID_MS]
    const names = this.#names
    const pem = selfSigned({ names, fromMs, untilMs, serial: random.fork('certificate').bytes(16) })
    log.info({ path: this.path, names }, 'created a self-signed certificate')
    this.saved = this.saved.then(() => this.#save(pem))
    return keptOf(pem, untilMs)
  }

  async #save(pem: string): Promise<void> {
    const { disk, log } = this.#host
    try {
      disk.mkdirSync(dirname(this.path))
      await replaceFile(disk, this.path, Buffer.from(pem))
    } catch (error) {
      log.warn(
        { path: this.path, error: messageOf(error) },
        'could not save the self-signed certificate. TLS works, but the next start creates another certificate',
      )
    }
  }
}

function keptOf(pem: string, untilMs: number): Kept {
  return { credentials: { certificate: pem, privateKey: pem }, renewAtMs: untilMs - RENEWAL_MS }
}
