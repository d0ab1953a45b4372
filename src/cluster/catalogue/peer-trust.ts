import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { CommandParts } from '../../protocol/frame/remoting-command.ts'
import type { Request } from '../../protocol/frame/request.ts'
import { ACCESS_KEY, RequestSigner, SIGNATURE } from '../../protocol/frame/signature.ts'
import { isValidProof, proofOf } from '../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../cluster-config.ts'

type GroupAddress = Pick<CatalogueStatus, 'address' | 'group'>

/** Authenticates servers to each other in a cluster without users: by their inner credentials, or else by haSecret. */
export class PeerTrust {
  readonly #secret: string
  /** Whether this class signs requests. False if the connections already sign them, or if there is no secret. */
  readonly #signs: boolean

  private constructor(haSecret: string, inner: RequestSigner | undefined) {
    this.#secret = inner?.credentials.secretKey ?? haSecret
    this.#signs = !inner && haSecret !== ''
  }

  /** @returns undefined if authentication is enabled, because the request guard then checks all requests */
  static of(
    settings: Pick<ClusterSettings, 'aclEnable' | 'authenticationEnabled' | 'haSecret'>,
    inner: RequestSigner | undefined,
  ): PeerTrust | undefined {
    return settings.aclEnable || settings.authenticationEnabled
      ? undefined
      : new PeerTrust(settings.haSecret, inner)
  }

  signed(command: Omit<CommandParts, 'opaque'>): Omit<CommandParts, 'opaque'> {
    if (!this.#signs) return command
    const signer = new RequestSigner({ accessKey: 'broker', secretKey: this.#secretFor(command.code) })
    return { ...command, extFields: signer.signed(command.extFields, command.body) }
  }

  /** Whether a request is signed with the shared secret, under any access key. Tools sign with the plain secret. */
  isSigned({
    body,
    code,
    fields: { [SIGNATURE]: given = '', ...fields },
  }: Pick<Request, 'body' | 'code' | 'fields'>): boolean {
    const fits = (secretKey: string): boolean => {
      const signer = new RequestSigner({ accessKey: fields[ACCESS_KEY] ?? '', secretKey })
      return isValidProof(given, signer.signed(fields, body)[SIGNATURE] ?? '')
    }
    return this.#secret !== '' && (fits(this.#secretFor(code)) || fits(this.#secret))
  }

  /**
   * Derives a secret per request code. RocketMQ's signature omits the code, so a request could be replayed as another.
   */
  #secretFor(code: number): string {
    return `${this.#secret} ${code}`
  }

  /** Returns a proof that an address belongs to a group. Without users, anyone can register at a NameServer. */
  proofFor({ address, group }: GroupAddress): string | undefined {
    return this.#secret === '' ? undefined : proofOf(this.#secret, 'place', [group, address])
  }

  isProven(status: GroupAddress & Pick<CatalogueStatus, 'proof'>): boolean {
    const expected = this.proofFor(status)
    return expected !== undefined && isValidProof(status.proof ?? '', expected)
  }
}
