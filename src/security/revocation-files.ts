import { MqError, messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'
import type { Clock, Logger, Revocations } from '../base/host.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { endWarningOf } from './certificate-dates.ts'
import { readPem } from './pem-file.ts'
import { isRevoked, type RevocationList, readLists } from './revocation-list.ts'
import type { SecuritySettings } from './security-settings.ts'

type Certificate = Parameters<Revocations['watch']>[0]

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly files: KeyFiles
}

/**
 * The lists in tlsServerCrlPath and tlsServerTrustCertPath. The option `crl` of Node.js would require a list of each
 * authority up to the root, and would check neither resumed sessions nor open connections.
 */
export class RevocationFiles implements Revocations {
  readonly #config: SecuritySettings
  readonly #parts: Parts
  readonly #open = new Set<Certificate & { readonly refuse: (reason: string) => void }>()
  #lists: ReadonlyMap<string, RevocationList>
  #stamp: string
  /** Why the present files are not in use. */
  #failure: string | undefined

  /** @throws MqError badSetting */
  constructor(config: SecuritySettings, parts: Parts) {
    this.#config = config
    this.#parts = parts
    this.#stamp = this.#readStamp()
    this.#lists = this.#read()
  }

  /** For the doctor and the alerts. */
  get warnings(): string[] {
    const nowMs = this.#parts.clock.nowMs()
    const ends = [...this.#lists]
      .filter(([, list]) => !list.isRevoked)
      .flatMap(([name, list]) => endWarningOf(`the revocation list of ${oneLine(name)}`, list, nowMs))
    return this.#failure === undefined ? ends : [`${this.#failure}; the previous lists are in use`, ...ends]
  }

  watch(
    { issuer, serialNumber }: Certificate,
    peer: 'client' | 'server',
    refuse: (reason: string) => void,
  ): () => void {
    const entry = { issuer, serialNumber, refuse }
    const reason = this.#revocationOf(entry) ?? (peer === 'client' ? this.#gapOf(issuer) : undefined)
    if (reason === undefined) this.#open.add(entry)
    else refuse(reason)
    return () => this.#open.delete(entry)
  }

  /** Reads changed files, and closes the connections of revoked certificates. An expired list may still revoke more. */
  reload(): void {
    const { log } = this.#parts
    const [stamp, countBefore] = [this.#readStamp(), this.#lists.size]
    if (stamp === this.#stamp) return
    this.#stamp = stamp
    try {
      this.#lists = this.#read()
      this.#failure = undefined
    } catch (error) {
      this.#failure = messageOf(error)
      log.error({ error: this.#failure }, 'changed revocation lists are invalid; keeping the previous ones')
      return
    }
    for (const entry of this.#open) {
      const reason = this.#revocationOf(entry)
      if (reason !== undefined) entry.refuse(reason)
    }
    if (countBefore + this.#lists.size > 0)
      log.info({ authorities: this.#lists.size }, 'revocation lists read again')
  }

  #revocationOf(certificate: Certificate): string | undefined {
    if (!isRevoked(this.#lists, certificate)) return undefined
    return `certificate ${certificate.serialNumber} of ${oneLine(certificate.issuer)} is revoked`
  }

  /** As in Mosquitto, the setting refuses a client whose state is unknown. */
  #gapOf(issuer: string): string | undefined {
    if (this.#config.tlsServerCrlPath === '') return undefined
    const list = this.#lists.get(issuer)
    if (!list) return `tlsServerCrlPath has no revocation list of ${oneLine(issuer)}`
    if (this.#parts.clock.nowMs() <= list.untilMs) return undefined
    return `the revocation list of ${oneLine(issuer)} expired on ${utcText(list.untilMs)}`
  }

  #read(): Map<string, RevocationList> {
    const { tlsServerCrlPath: path, tlsServerTrustCertPath: trustPath } = this.#config
    const trusted = readPem(this.#parts.files, 'tlsServerTrustCertPath', trustPath, 'CERTIFICATE')
    const texts = new Map([[`tlsServerTrustCertPath ${trustPath}`, trusted]])
    if (path !== '')
      texts.set(`tlsServerCrlPath ${path}`, readPem(this.#parts.files, 'tlsServerCrlPath', path, 'X509 CRL'))
    const lists = readLists(texts, trusted)
    if (path !== '' && lists.size === 0)
      throw new MqError('badSetting', `tlsServerCrlPath ${path} has no revocation list`)
    return lists
  }

  #readStamp(): string {
    const { tlsServerCrlPath, tlsServerTrustCertPath } = this.#config
    return [tlsServerCrlPath, tlsServerTrustCertPath].map((path) => this.#parts.files.stampOf(path)).join(' ')
  }
}

/** Node.js puts each part of a name on a line. */
function oneLine(name: string): string {
  return name.replaceAll('\n', ', ')
}
