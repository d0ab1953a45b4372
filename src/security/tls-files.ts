import { MqError, messageOf } from '../base/errors.ts'
import type { Clock, Logger, NetSecurity, Siblings, Timer, TlsCredentials } from '../base/host.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { unquoted } from '../base/written/odd-text.ts'
import {
  certificatesIn,
  type DateProblem,
  dateProblemOf,
  expiryWarningOf,
  validityOf,
} from './certificate-dates.ts'
import { readPem } from './pem-file.ts'
import { RevocationFiles } from './revocation-files.ts'
import type { SecuritySettings } from './security-settings.ts'

const CHECK_INTERVAL_MS = 10_000

/** The files and the passphrase of one set of TLS credentials. A missing item is an empty string. */
interface CredentialPaths {
  /** The prefix of the settings' names, for error messages. */
  readonly prefix: 'tlsServer' | 'tlsClient'
  readonly certificate: string
  readonly privateKey: string
  readonly passphrase: string
  readonly trusted: string
}

/**
 * The configured TLS certificates and keys. Changed files are reloaded, and used for new connections. Invalid and
 * expired files are logged, and the previous ones stay in use.
 */
export class TlsFiles {
  readonly #config: SecuritySettings
  readonly #clock: Clock
  readonly #log: Logger
  readonly #files: KeyFiles
  readonly #siblings: Siblings | undefined
  readonly #serverCredentials: CredentialFiles | undefined
  readonly #clientCredentials: CredentialFiles | undefined
  readonly #revocations: RevocationFiles | undefined
  #timer: Timer | undefined

  /** @throws MqError badSetting when a file is missing or invalid, or settings contradict each other */
  constructor(
    config: SecuritySettings,
    parts: { readonly clock: Clock; readonly log: Logger; readonly siblings?: Siblings | undefined },
    files: KeyFiles,
  ) {
    this.#files = files
    this.#config = config
    this.#clock = parts.clock
    this.#log = parts.log
    this.#siblings = parts.siblings
    const { tlsServerMode, tlsServerCertPath, tlsServerKeyPath, tlsServerTrustCertPath } = config
    if (tlsServerMode === 'enforcing' && (tlsServerCertPath === '' || tlsServerKeyPath === '')) {
      throw new MqError(
        'badSetting',
        'tlsServerMode enforcing requires tlsServerCertPath and tlsServerKeyPath: set both',
      )
    }
    if (config.tlsServerNeedClientAuth !== 'none' && tlsServerTrustCertPath === '') {
      throw new MqError(
        'badSetting',
        `tlsServerNeedClientAuth ${config.tlsServerNeedClientAuth} requires tlsServerTrustCertPath, the authorities for client certificates`,
      )
    }
    const isServing = tlsServerMode !== 'disabled' && tlsServerCertPath !== ''
    if (isServing && config.tlsServerNeedClientAuth !== 'none')
      this.#revocations = new RevocationFiles(config, { ...parts, files })
    else if (config.tlsServerCrlPath !== '')
      throw new MqError(
        'badSetting',
        'tlsServerCrlPath requires TLS with client certificates: set tlsServerCertPath and tlsServerNeedClientAuth',
      )
    for (const warning of this.#revocations?.warnings ?? []) this.#log.warn({}, `${warning}: replace it`)
    if (isServing) {
      this.#serverCredentials = new CredentialFiles(files, this.#revocations, {
        prefix: 'tlsServer',
        certificate: tlsServerCertPath,
        privateKey: tlsServerKeyPath,
        passphrase: config.tlsServerKeyPassword,
        trusted: tlsServerTrustCertPath,
      })
      this.#warnOfReadableKey(tlsServerKeyPath)
      this.#warnOfDates(this.#serverCredentials)
    }
    if (config.tlsEnable) {
      this.#clientCredentials = new CredentialFiles(files, this.#revocations, {
        prefix: 'tlsClient',
        certificate: config.tlsClientCertPath,
        privateKey: config.tlsClientKeyPath,
        passphrase: config.tlsClientKeyPassword,
        trusted: config.tlsClientTrustCertPath,
      })
      this.#warnOfReadableKey(config.tlsClientKeyPath)
      this.#warnOfDates(this.#clientCredentials)
    }
  }

  /** TLS settings for the network. Undefined if TLS is off. */
  get security(): NetSecurity | undefined {
    const { tlsServerMode, tlsServerNeedClientAuth, tlsClientAuthServer } = this.#config
    const [server, client] = [this.#serverCredentials, this.#clientCredentials]
    if (!server && !client) return undefined
    return {
      server: server && {
        mode: tlsServerMode === 'enforcing' ? 'enforcing' : 'permissive',
        clientAuth: tlsServerNeedClientAuth,
        siblings: tlsServerMode === 'enforcing' ? this.#siblings : undefined,
        get credentials() {
          return server.credentials
        },
      },
      client: client && {
        verifiesServer: tlsClientAuthServer,
        get ownCertificate() {
          return server?.credentials.certificate
        },
        get credentials() {
          return client.credentials
        },
      },
    }
  }

  /** A warning about this server's certificates and revocation lists that need replacing. Empty if there are none. */
  get warning(): string {
    const ends = [this.#serverCredentials, this.#clientCredentials].flatMap((files) => {
      const pem = files?.credentials.certificate
      return pem
        ? expiryWarningOf(`the certificate ${files.paths.certificate}`, validityOf(pem), this.#clock.nowMs())
        : []
    })
    return [...new Set(ends), ...(this.#revocations?.warnings ?? [])].join('; ')
  }

  /** When each of this server's own certificates expires. */
  get expiryTimes(): { readonly use: string; readonly untilMs: number }[] {
    const byUse = { server: this.#serverCredentials, client: this.#clientCredentials }
    return Object.entries(byUse).flatMap(([use, files]) => {
      const pem = files?.credentials.certificate
      return pem ? { use, untilMs: validityOf(pem).untilMs } : []
    })
  }

  /** Starts to check the files for changes. */
  watch(): void {
    if (!this.hasFiles) return
    this.#timer = this.#clock.after(CHECK_INTERVAL_MS, () => {
      this.reload()
      this.watch()
    })
  }

  get hasFiles(): boolean {
    return this.#serverCredentials !== undefined || this.#clientCredentials !== undefined
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Reads the files that have changed. */
  reload(): void {
    this.#revocations?.reload()
    for (const files of [this.#serverCredentials, this.#clientCredentials]) {
      try {
        if (files?.reload(this.#clock.nowMs()))
          this.#log.info({ certificate: files.paths.certificate }, 'certificate read again')
      } catch (error) {
        this.#log.error(
          { error: messageOf(error) },
          'changed certificate or key is invalid; keeping the previous one',
        )
      }
    }
  }

  /** Only warns about an expired certificate at startup: plaintext and non-verifying clients can still connect. */
  #warnOfDates(files: CredentialFiles): void {
    const problem = files.dateProblem(files.credentials, this.#clock.nowMs())
    if (problem)
      this.#log.warn({}, `${problem.reason}. TLS connections that verify it fail: replace the file`)
  }

  #warnOfReadableKey(path: string): void {
    if (path === '') return
    const mode = this.#files.modeOf(path) ?? 0
    if ((mode & 0o077) !== 0)
      this.#log.warn({ path, mode: mode.toString(8) }, 'other users can read the private key')
  }
}

/** One set of TLS credentials, as last read from its files. */
class CredentialFiles {
  readonly paths: CredentialPaths
  credentials: TlsCredentials
  readonly #files: KeyFiles
  readonly #revocations: RevocationFiles | undefined
  #stamp: string
  /** Why the current files were rejected. They are retried, as they may become valid or readable without an edit. */
  #failure: string | undefined

  /** @throws MqError badSetting */
  constructor(files: KeyFiles, revocations: RevocationFiles | undefined, paths: CredentialPaths) {
    this.#files = files
    this.#revocations = revocations
    this.paths = paths
    this.#stamp = this.#readStamp()
    this.credentials = this.#read()
  }

  /**
   * Reloads the files if they have changed.
   * @returns whether new credentials are now in use
   * @throws MqError badSetting, once for each change
   */
  reload(nowMs: number): boolean {
    const stamp = this.#readStamp()
    const isSame = stamp === this.#stamp
    if (isSame && this.#failure === undefined) return false
    this.#stamp = stamp
    try {
      this.credentials = this.#readValid(nowMs)
      this.#failure = undefined
      return true
    } catch (error) {
      if (isSame && this.#failure === messageOf(error)) return false
      this.#failure = messageOf(error)
      throw error
    }
  }

  #readValid(nowMs: number): TlsCredentials {
    const credentials = this.#read()
    // Check validity dates only in changed files, so that an unchanged, expired CA does not block a new certificate.
    const { certificate, trusted } = this.credentials
    const changed = {
      certificate: credentials.certificate === certificate ? undefined : credentials.certificate,
      trusted: credentials.trusted === trusted ? undefined : credentials.trusted,
    }
    const problem = this.dateProblem(changed, nowMs)
    if (problem) throw new MqError('badSetting', problem.reason)
    return credentials
  }

  /** Returns why the certificate, or every trusted certificate authority, is not valid at `nowMs`. */
  dateProblem({ certificate = '', trusted = '' }: TlsCredentials, nowMs: number): DateProblem | undefined {
    const { paths } = this
    const own = dateProblemOf(certificatesIn(certificate).slice(0, 1), nowMs)
    if (own) return { ...own, reason: `${paths.prefix}CertPath ${paths.certificate} ${own.reason}` }
    const authorities = dateProblemOf(certificatesIn(trusted), nowMs)
    return (
      authorities && {
        ...authorities,
        reason: `${paths.prefix}TrustCertPath ${paths.trusted} ${authorities.reason}`,
      }
    )
  }

  #read(): TlsCredentials {
    const { certificate, passphrase, prefix, privateKey, trusted } = this.paths
    const read = (name: string, path: string, wanted: 'CERTIFICATE' | 'PRIVATE KEY'): string | undefined =>
      path === '' ? undefined : readPem(this.#files, `${prefix}${name}`, path, wanted)
    const credentials = {
      certificate: read('CertPath', certificate, 'CERTIFICATE'),
      privateKey: read('KeyPath', privateKey, 'PRIVATE KEY'),
      passphrase: passphrase || undefined,
      trusted: read('TrustCertPath', trusted, 'CERTIFICATE'),
      revocations: this.#revocations,
    }
    try {
      return withPassphrase(this.#files, credentials)
    } catch (error) {
      throw new MqError('badSetting', this.#problemOf(credentials, messageOf(error)), { cause: error })
    }
  }

  /**
   * Turns an OpenSSL error into a message that names the faulty setting.
   * @param reason OpenSSL's message
   */
  #problemOf({ passphrase, privateKey = '' }: TlsCredentials, reason: string): string {
    const { paths } = this
    const [certificate, key] = [
      `${paths.prefix}CertPath ${paths.certificate}`,
      `${paths.prefix}KeyPath ${paths.privateKey}`,
    ]
    if (/mismatch/.test(reason)) return `${key} is not the key of the first certificate in ${certificate}`
    if (privateKey.includes('ENCRYPTED'))
      return `${key} is encrypted: ${passphrase ? 'correct' : 'set'} ${paths.prefix}KeyPassword (${reason})`
    return `${certificate} or ${key} is damaged: ${reason}`
  }

  /** Returns a string that changes whenever one of the files does. */
  #readStamp(): string {
    const { certificate, privateKey, trusted } = this.paths
    return [certificate, privateKey, trusted].map((path) => this.#files.stampOf(path)).join(' ')
  }
}

/**
 * Validates the credentials. If that fails and the key's password is quoted, tries again without the quotes.
 * @throws MqError badSetting if the credentials are invalid
 */
function withPassphrase(files: KeyFiles, credentials: TlsCredentials): TlsCredentials {
  const { passphrase = '' } = credentials
  const plain = unquoted(passphrase)
  try {
    files.check(credentials)
    return credentials
  } catch (error) {
    if (plain === passphrase) throw error
    return withPassphrase(files, { ...credentials, passphrase: plain })
  }
}
