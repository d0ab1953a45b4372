import { createPrivateKey, X509Certificate } from 'node:crypto'
import { dirname } from 'node:path'
import { readFile, replaceFile } from '../base/atomic-file.ts'
import { messageOf } from '../base/errors.ts'
import { isIP } from '../base/host/ip-version.ts'
import type { Host, TlsCredentials } from '../base/host.ts'
import { CERTIFICATE_FILE } from './security-files.ts'
import { LOOPBACK_NAMES, selfSigned } from './self-signed.ts'

const DAY_MS = 86_400_000

/** The certificate's lifetime. Apple's systems refuse certificates that are valid for more than 825 days. */
const VALID_MS = 730 * DAY_MS

/** A certificate is replaced this long before it expires. */
const RENEWAL_MS = 30 * DAY_MS

/** A certificate with its private key, and the time at which to renew it. */
interface CachedCertificate {
  readonly credentials: TlsCredentials
  readonly renewAtMs: number
}

/**
 * The self-signed certificate of a broker that has no configured one. It is created on demand and saved in the store,
 * where only the process's user can read it.
 */
export class OwnCertificate {
  readonly path: string
  /** Resolves when the newest certificate has been saved, or saving has failed. */
  saved: Promise<void> = Promise.resolve()
  readonly #host: Pick<Host, 'clock' | 'disk' | 'log' | 'random'>
  readonly #names: readonly string[]
  #cached: CachedCertificate | undefined

  /** @param advertised the host that clients connect to */
  constructor(host: Pick<Host, 'clock' | 'disk' | 'log' | 'random'>, storeDir: string, advertised: string) {
    this.#host = host
    this.path = CERTIFICATE_FILE.pathIn(storeDir)
    // Strip the zone from an IPv6 address, because a certificate cannot contain one.
    this.#names = [...new Set([...LOOPBACK_NAMES, advertised.replace(/%.*/, '')])]
  }

  /** Reads, creates or renews the certificate if necessary. */
  get credentials(): TlsCredentials {
    if (!this.#cached) {
      this.#cached = this.#read() ?? this.#create()
      this.#host.log.warn(
        { path: this.path },
        'gRPC uses a self-signed certificate: connections are encrypted, but clients cannot verify the broker. To use your own, set tlsServerCertPath and tlsServerKeyPath',
      )
    }
    if (this.#host.clock.nowMs() >= this.#cached.renewAtMs) this.#cached = this.#create()
    return this.#cached.credentials
  }

  #read(): CachedCertificate | undefined {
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
      return isUsable ? cachedCertificateOf(pem, Date.parse(certificate.validTo)) : undefined
    } catch (error) {
      log.warn(
        { path: this.path, error: messageOf(error) },
        'the self-signed certificate cannot be read, and is replaced',
      )
      return undefined
    }
  }

  #create(): CachedCertificate {
    const { clock, log, random } = this.#host
    const nowMs = clock.nowMs()
    // Backdate the certificate by a day, in case a client's clock is behind.
    const [fromMs, untilMs] = [nowMs - DAY_MS, nowMs + VALID_MS]
    const names = this.#names
    const pem = selfSigned({ names, fromMs, untilMs, serial: random.fork('certificate').bytes(16) })
    log.info({ path: this.path, names }, 'created a self-signed certificate')
    this.saved = this.saved.then(() => this.#save(pem))
    return cachedCertificateOf(pem, untilMs)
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

function cachedCertificateOf(pem: string, untilMs: number): CachedCertificate {
  return { credentials: { certificate: pem, privateKey: pem }, renewAtMs: untilMs - RENEWAL_MS }
}
