import { MqError, messageOf } from '../base/errors.ts'
import { utcText } from '../base/host/utc-text.ts'
import type { Clock, Logger, Revocations } from '../base/host.ts'
import type { KeyFiles } from '../base/key-files.ts'
import { Authorities, type Chain, type Link } from './authorities.ts'
import { endWarningOf } from './certificate-dates.ts'
import { readPem } from './pem-file.ts'
import { type RevocationList, readLists, serialOf } from './revocation-list.ts'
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
 * The lists in tlsServerCrlPath and tlsServerTrustCertPath. The option `crl` of Node.js would require a list of each
 * authority up to the root, and would check neither resumed sessions nor open connections.
 */
export class RevocationFiles implements Revocations {
  readonly #config: SecuritySettings
  readonly #parts: Parts
  readonly #open = new Set<Peer>()
  #authorities = new Authorities('')
  #lists: ReadonlyMap<string, RevocationList> = new Map()
  #stamp: string
  /** Why the present files are not in use. */
  #failure: string | undefined

  /** @throws MqError badSetting */
  constructor(config: SecuritySettings, parts: Parts) {
    this.#config = config
    this.#parts = parts
    this.#stamp = this.#readStamp()
    this.#read()
  }

  /** With tlsServerCrlPath, the trust file has each authority whose clients are accepted. */
  get needsSentChain(): boolean {
    return this.#lists.size > 0 && this.#config.tlsServerCrlPath === ''
  }

  /** For the doctor and the alerts. */
  get warnings(): string[] {
    const nowMs = this.#parts.clock.nowMs()
    const ends = [...this.#authorities.ids].flatMap(([authority, id]) => {
      const list = this.#lists.get(id)
      if (!list) return []
      // a revoked authority needs no list
      if (
        this.#authorities
          .chainOf(authority)
          .links.some((each) => each.authority !== id && this.#isListed(each))
      )
        return []
      const what = `the revocation list of ${oneLine(list.name)}`
      if (list.untilMs === 0) return `${what} is a delta, or has an unknown critical extension`
      const end = endWarningOf(what, list, nowMs)
      return list.isLost ? [`${what} is no longer in the files; the previous one is in use`, ...end] : end
    })
    return this.#failure === undefined ? ends : [`${this.#failure}; the previous lists are in use`, ...ends]
  }

  watch(...[[own, ...sent], peer, refuse]: Parameters<Revocations['watch']>): () => void {
    const entry = { ...this.#authorities.chainOf(own, sent), isClient: peer === 'client', refuse }
    const reason = this.#refusalOf(entry) ?? (entry.isClient ? this.#gapOf(entry, own.issuer) : undefined)
    if (reason === undefined) this.#open.add(entry)
    else refuse(reason)
    return () => this.#open.delete(entry)
  }

  /** Reads changed files, and closes the connections of revoked certificates. An expired list may still revoke more. */
  reload(): void {
    const { log } = this.#parts
    const stamp = this.#readStamp()
    const knownFailure = stamp === this.#stamp ? this.#failure : ''
    // a change of permissions leaves the stamp as it is
    if (knownFailure === undefined) return
    this.#stamp = stamp
    try {
      this.#read()
      this.#failure = undefined
    } catch (error) {
      this.#failure = messageOf(error)
      if (this.#failure !== knownFailure)
        log.error({ error: this.#failure }, 'changed revocation lists are invalid; keeping the previous ones')
      return
    }
    for (const entry of this.#open) {
      const reason = this.#refusalOf(entry)
      if (reason !== undefined) entry.refuse(reason)
    }
    for (const warning of this.warnings) log.warn({}, `${warning}: replace it`)
    if (this.#lists.size > 0) log.info({ authorities: this.#lists.size }, 'revocation lists read again')
  }

  #refusalOf({ isClient, isWhole, links }: Peer): string | undefined {
    const revoked = links.find(this.#isListed)
    if (revoked) return `certificate ${revoked.serialNumber} of ${oneLine(revoked.issuer)} is revoked`
    if (isWhole || !isClient || !this.needsSentChain) return undefined
    return 'the chain of the certificate is unknown, so the revocation lists cannot be applied'
  }

  readonly #isListed = ({ authority, serialNumber }: Link): boolean =>
    this.#lists.get(authority)?.serials.has(serialOf(serialNumber)) === true

  /** As in Mosquitto, the setting refuses a client whose state is unknown. */
  #gapOf({ links: [own] }: Chain, issuer: string): string | undefined {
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
    const lists = readLists(texts, authorities)
    if (path !== '' && lists.size === 0)
      throw new MqError('badSetting', `tlsServerCrlPath ${path} has no revocation list`)
    // a file that is cut between two lists looks whole. An authority that has left it may still be trusted through its root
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

/** Node.js puts each part of a name on a line. */
function oneLine(name: string): string {
  return name.replaceAll('\n', ', ')
}
