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
  /** False if the connections sign, or without a secret. */
  readonly #signs: boolean

  private constructor(haSecret: string, inner: RequestSigner | undefined) {
    this.#secret = inner?.credentials.secretKey ?? haSecret
    this.#signs = !inner && haSecret !== ''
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
    if (!this.#signs) return command
    const signer = new RequestSigner({ accessKey: 'broker', secretKey: this.#secretFor(command.code) })
    return { ...command, extFields: signer.signed(command.extFields, command.body) }
  }

  /** The access key can be any text. Tools sign with the secret itself. */
  isSigned({
    body,
    code,
    fields: { [SIGNATURE]: given = '', ...fields },
  }: Pick<Request, 'body' | 'code' | 'fields'>): boolean {
    const fits = (secretKey: string): boolean => {
      const signer = new RequestSigner({ accessKey: fields[ACCESS_KEY] ?? '', secretKey })
      return isProof(given, signer.signed(fields, body)[SIGNATURE] ?? '')
    }
    return this.#secret !== '' && (fits(this.#secretFor(code)) || fits(this.#secret))
  }

  /** RocketMQ's signature leaves out the code, so the receiver of a probe could send it on as another request. */
  #secretFor(code: number): string {
    return `${this.#secret} ${code}`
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
