import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import type { CommandParts } from '../../protocol/frame/remoting-command.ts'
import type { Request } from '../../protocol/frame/request.ts'
import { ACCESS_KEY, RequestSigner, SIGNATURE } from '../../protocol/frame/signature.ts'
import { isProof, proofOf } from '../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../cluster-config.ts'

type Place = Pick<CatalogueStatus, 'address' | 'group'>

/** How servers on different machines know each other if clients need no user: by their inner credentials, or else by haSecret. */
export class PeerTrust {
  readonly #secret: string
  /** Undefined if the connections sign, or without a secret. */
  readonly #signer: RequestSigner | undefined

  private constructor(haSecret: string, inner: RequestSigner | undefined) {
    this.#secret = inner?.credentials.secretKey ?? haSecret
    if (!inner && haSecret !== '')
      this.#signer = new RequestSigner({ accessKey: 'broker', secretKey: haSecret })
  }

  /** @returns undefined with users, where the guard checks all requests */
  static of(
    settings: Pick<ClusterSettings, 'aclEnable' | 'authenticationEnabled' | 'haSecret'>,
    inner: RequestSigner | undefined,
  ): PeerTrust | undefined {
    return settings.aclEnable || settings.authenticationEnabled
      ? undefined
      : new PeerTrust(settings.haSecret, inner)
  }

  signed(command: Omit<CommandParts, 'opaque'>): Omit<CommandParts, 'opaque'> {
    return this.#signer
      ? { ...command, extFields: this.#signer.signed(command.extFields, command.body) }
      : command
  }

  /** The access key can be any text. */
  isSigned({
    body,
    fields: { [SIGNATURE]: given = '', ...fields },
  }: Pick<Request, 'body' | 'fields'>): boolean {
    const signer = new RequestSigner({ accessKey: fields[ACCESS_KEY] ?? '', secretKey: this.#secret })
    return this.#secret !== '' && isProof(given, signer.signed(fields, body)[SIGNATURE] ?? '')
  }

  /** Anyone can register at a NameServer without users, so a broker proves that an address belongs to its group. */
  proofFor({ address, group }: Place): string | undefined {
    return this.#secret === '' ? undefined : proofOf(this.#secret, 'place', [group, address])
  }

  isProven(status: Place & Pick<CatalogueStatus, 'proof'>): boolean {
    const expected = this.proofFor(status)
    return expected !== undefined && isProof(status.proof ?? '', expected)
  }
}
