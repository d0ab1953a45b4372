import { MqError, messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'
import type { Clock, Logger, Revocations } from '../base/host.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { Authorities, type Chain, type ChainLink } from './authorities.ts'
import { expiryWarningOf } from './certificate-dates.ts'
import { readPem } from './pem-file.ts'
import { type RevocationList, readRevocationLists, serialOf } from './revocation-list.ts'
import type { SecuritySettings } from './security-settings.ts'

interface Peer extends Chain {
  readonly isClient: boolean
  readonly refuse: (reason: string) => void
}

interface Parts {
  readonly clock: Clock
  readonly log: Logger
  readonly files: KeyFiles
}

/**
 * Enforces the certificate revocation lists in tlsServerCrlPath and tlsServerTrustCertPath. Node.js's `crl` option
 * would need a list for every CA up to the root, and checks neither resumed sessions nor open connections.
 */
export class RevocationFiles implements Revocations {
  readonly #config: SecuritySettings
  readonly #parts: Parts
  readonly #openConnections = new Set<Peer>()
  #authorities = new Authorities('')
  #lists: ReadonlyMap<string, RevocationList> = new Map()
  #filesStamp: string
  /** Why the current files were rejected, so that the previous lists are still in use. */
  #failure: string | undefined

  /** @throws MqError badSetting */
  constructor(config: SecuritySettings, parts: Parts) {
    this.#config = config
    this.#parts = parts
    this.#filesStamp = this.#readStamp()
    this.#read()
  }

  /**
   * Whether revocation checks need the client's own chain. With tlsServerCrlPath, the trust file has every CA instead.
   */
  get needsSentChain(): boolean {
    return this.#lists.size > 0 && this.#config.tlsServerCrlPath === ''
  }

  /** Warnings about expiring or unusable revocation lists, for `ternmq doctor` and the alerts. */
  get warnings(): string[] {
    const nowMs = this.#parts.clock.nowMs()
    const ends = [...this.#authorities.ids].flatMap(([authority, id]) => {
      const list = this.#lists.get(id)
      if (!list) return []
      // Skip a certificate authority that is itself revoked, because it needs no valid revocation list.
      if (
        this.#authorities
          .chainOf(authority)
          .links.some((each) => each.authority !== id && this.#isRevoked(each))
      )
        return []
      const what = `the revocation list of ${oneLine(list.name)}`
      if (list.untilMs === 0) return `${what} is a delta, or has an unknown critical extension`
      const end = expiryWarningOf(what, list, nowMs)
      return list.isLost ? [`${what} is no longer in the files; the previous one is in use`, ...end] : end
    })
    return this.#failure === undefined ? ends : [`${this.#failure}; the previous lists are in use`, ...ends]
  }

  watch(...[[own, ...sent], peer, refuse]: Parameters<Revocations['watch']>): () => void {
    const entry = { ...this.#authorities.chainOf(own, sent), isClient: peer === 'client', refuse }
    const reason =
      this.#refusalReasonOf(entry) ??
      (entry.isClient ? this.#missingListReason(entry, own.issuer) : undefined)
    if (reason === undefined) this.#openConnections.add(entry)
    else refuse(reason)
    return () => this.#openConnections.delete(entry)
  }

  /** Reloads changed files, and closes connections with revoked certificates. Expired lists count too. */
  reload(): void {
    const { log } = this.#parts
    const stamp = this.#readStamp()
    const knownFailure = stamp === this.#filesStamp ? this.#failure : ''
    // Reread unchanged files only after a failure, as fixing their permissions changes neither time nor size.
    if (knownFailure === undefined) return
    this.#filesStamp = stamp
    try {
      this.#read()
      this.#failure = undefined
    } catch (error) {
      this.#failure = messageOf(error)
      if (this.#failure !== knownFailure)
        log.error({ error: this.#failure }, 'changed revocation lists are invalid; keeping the previous ones')
      return
    }
    for (const entry of this.#openConnections) {
      const reason = this.#refusalReasonOf(entry)
      if (reason !== undefined) entry.refuse(reason)
    }
    for (const warning of this.warnings) log.warn({}, `${warning}: replace it`)
    if (this.#lists.size > 0) log.info({ authorities: this.#lists.size }, 'revocation lists read again')
  }

  #refusalReasonOf({ isClient, isWhole, links }: Peer): string | undefined {
    const revoked = links.find(this.#isRevoked)
    if (revoked) return `certificate ${revoked.serialNumber} of ${oneLine(revoked.issuer)} is revoked`
    if (isWhole || !isClient || !this.needsSentChain) return undefined
    return 'the chain of the certificate is unknown, so the revocation lists cannot be applied'
  }

  readonly #isRevoked = ({ authority, serialNumber }: ChainLink): boolean =>
    this.#lists.get(authority)?.serials.has(serialOf(serialNumber)) === true

  /** Returns why a client's revocation status is unknown. As in Mosquitto, tlsServerCrlPath refuses such a client. */
  #missingListReason({ links: [own] }: Chain, issuer: string): string | undefined {
    if (this.#config.tlsServerCrlPath === '') return undefined
    const list = own && this.#authorities.has(own) ? this.#lists.get(own.authority) : undefined
    if (!list?.untilMs) return `tlsServerCrlPath has no revocation list of ${oneLine(issuer)}`
    if (this.#parts.clock.nowMs() <= list.untilMs) return undefined
    return `the revocation list of ${oneLine(issuer)} expired on ${utcText(list.untilMs)}`
  }

  #read(): void {
    const { tlsServerCrlPath: path, tlsServerTrustCertPath: trustPath } = this.#config
    const trusted = readPem(this.#parts.files, 'tlsServerTrustCertPath', trustPath, 'CERTIFICATE')
    const texts = new Map([[`tlsServerTrustCertPath ${trustPath}`, trusted]])
    if (path !== '')
      texts.set(`tlsServerCrlPath ${path}`, readPem(this.#parts.files, 'tlsServerCrlPath', path, 'X509 CRL'))
    const authorities = new Authorities(trusted)
    const lists = readRevocationLists(texts, authorities)
    if (path !== '' && lists.size === 0)
      throw new MqError('badSetting', `tlsServerCrlPath ${path} has no revocation list`)
    // Keep lists that have vanished: a file truncated between two lists looks complete, and a removed CA may still be
    // trusted through its root.
    for (const [id, old] of this.#lists) {
      const list = lists.get(id)
      if (list?.untilMs) continue
      lists.set(id, { ...old, serials: new Set([...old.serials, ...(list?.serials ?? [])]), isLost: true })
    }
    this.#authorities = authorities
    this.#lists = lists
  }

  #readStamp(): string {
    const { tlsServerCrlPath, tlsServerTrustCertPath } = this.#config
    return [tlsServerCrlPath, tlsServerTrustCertPath].map((path) => this.#parts.files.stampOf(path)).join(' ')
  }
}

/** Joins a distinguished name into one line. Node.js puts each component on its own line. */
function oneLine(name: string): string {
  return name.replaceAll('\n', ', ')
}
