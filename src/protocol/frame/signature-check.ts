import { readBase64 } from '../bytes/base64.ts'
import type { HeaderScan } from './header-scan.ts'
import { DIGEST_BYTES, HmacCheck } from './hmac-check.ts'
import { SIGNATURE, SIGNATURE_LENGTH } from './signature.ts'
import { signedFieldsOf } from './signed-fields.ts'

/** A header field that only some RocketMQ releases sign (AclUtils of 4.9.8 and 5.x). No permission depends on it. */
const UNSIGNED_FIELD = '_UNIQUE_KEY_QUERY'

const [NO_FIELD, EQUALS_SIGN] = [-1, 61]

/** The result of a signature check. `ambiguous`: a field name has escapes, or is repeated with another value. */
export type SignatureVerdict = 'right' | 'wrong' | 'ambiguous'

/** Checks the signatures of requests (docs/protocol/remoting.md#signature). */
export class SignatureCheck {
  readonly #hmac = new HmacCheck()
  readonly #signature = Buffer.alloc(DIGEST_BYTES)

  /** Whether the request with this scanned header is signed with the secret. The comparison takes constant time. */
  verdict(header: HeaderScan, bodyAt: number, bodyEnd: number, secret: string): SignatureVerdict {
    const fields = signedFieldsOf(header)
    if (!fields) return 'ambiguous'
    if (!this.#readSignature(header)) return 'wrong'
    this.#hashFields(secret, header, fields, NO_FIELD)
    if (this.#matchesWithBody(header.buffer, bodyAt, bodyEnd)) return 'right'
    const unsigned = header.find(UNSIGNED_FIELD)
    if (unsigned === NO_FIELD) return 'wrong'
    this.#hashFields(secret, header, fields, unsigned)
    return this.#matchesWithBody(header.buffer, bodyAt, bodyEnd) ? 'right' : 'wrong'
  }

  /** Reads the request's signature. @returns whether it has the right form */
  #readSignature(header: HeaderScan): boolean {
    const index = header.find(SIGNATURE)
    if (index === NO_FIELD) return false
    if (!header.isEscaped(index))
      return this.#decodeSignature(header.buffer, header.valueAt(index), header.valueEnd(index))
    const text = Buffer.from(header.text(index))
    return this.#decodeSignature(text, 0, text.length)
  }

  #decodeSignature(text: Buffer, at: number, end: number): boolean {
    if (end - at !== SIGNATURE_LENGTH || text[end - 1] !== EQUALS_SIGN) return false
    return readBase64(this.#signature, text, at, end - 1) === DIGEST_BYTES
  }

  #hashFields(secret: string, header: HeaderScan, fields: readonly number[], without: number): void {
    const { buffer } = header
    const hmac = this.#hmac
    hmac.begin(secret)
    for (const index of fields) {
      if (index === without) continue
      if (header.isEscaped(index)) hmac.addUnescaped(buffer, header.valueAt(index), header.valueEnd(index))
      else hmac.add(buffer, header.valueAt(index), header.valueEnd(index))
    }
  }

  #matchesWithBody(buffer: Buffer, bodyAt: number, bodyEnd: number): boolean {
    this.#hmac.add(buffer, bodyAt, bodyEnd)
    return this.#hmac.matches(this.#signature)
  }
}
