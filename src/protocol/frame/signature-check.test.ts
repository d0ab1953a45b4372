import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { describe, it } from 'node:test'
import { randomBelow } from '../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { FRAME_PREFIX_BYTES, SerializeType } from './frame.ts'
import { HeaderScan } from './header-scan.ts'
import { GATHERED_BYTES_MAX } from './hmac-check.ts'
import { encodeCommand } from './remoting-command.ts'
import { SignatureCheck, type SignatureVerdict } from './signature-check.ts'

type Fields = Readonly<Record<string, string>>

// shared by all cases, so that state of an earlier request would show
const scan = new HeaderScan()
const check = new SignatureCheck()

const NO_BODY: Buffer = Buffer.alloc(0)
/** The last two have different orders in UTF-8 and UTF-16. */
const NAME_LETTERS = [...'aaaabbbbZ_é\uff21😀']
const LETTERS = [...'abcdef01/"\\\n\u0001\u0002é€😀']

function plainHmac(secret: string, fields: Fields, body: Buffer = NO_BODY): string {
  const hmac = createHmac('sha1', secret)
  for (const name of Object.keys(fields).sort()) hmac.update(fields[name] ?? '')
  return hmac.update(body).digest('base64')
}

function verdictOf(
  secret: string,
  extFields: Fields,
  body = NO_BODY,
  type: number = SerializeType.JSON,
): SignatureVerdict {
  const frame = encodeCommand({ code: 310, opaque: 1, extFields, body }, type)
  const bodyAt = frame.length - body.length
  scan.read(frame, FRAME_PREFIX_BYTES, bodyAt, type)
  return check.verdict(scan, bodyAt, frame.length, secret)
}

function verdictOfJson(fields: string, signature: string): SignatureVerdict {
  const header = Buffer.from(`{"code":310,"extFields":{${fields},"Signature":"${signature}"}}`)
  scan.read(header, 0, header.length, SerializeType.JSON)
  return check.verdict(scan, header.length, header.length, 'secret')
}

function textOf(random: SeededRandom, letters: readonly string[], lengthMax: number): string {
  return Array.from(
    { length: 1 + randomBelow(random, lengthMax) },
    () => letters[randomBelow(random, letters.length)],
  ).join('')
}

describe('SignatureCheck', () => {
  it('accepts the plain HMAC of random requests, and refuses it after any change', () => {
    for (let seed = 1; seed <= 400; seed++) {
      const random = new SeededRandom(seed)
      const sometimesLong = (): string =>
        textOf(random, LETTERS, 30).repeat(randomBelow(random, 60) === 0 ? 1000 : 1)
      const names = Array.from({ length: 1 + randomBelow(random, 8) }, () => textOf(random, NAME_LETTERS, 3))
      const fields = Object.fromEntries(names.map((name) => [name, sometimesLong()]))
      const [secret, body] = [textOf(random, LETTERS, 70), Buffer.from(sometimesLong())]
      const signed = { ...fields, Signature: plainHmac(secret, fields, body) }
      const name = names[randomBelow(random, names.length)] ?? ''
      const type = seed % 2
      const verdicts = [
        verdictOf(secret, signed, body, type),
        verdictOf(`${secret}x`, signed, body, type),
        verdictOf(secret, { ...signed, [name]: `${fields[name]}x` }, body, type),
        verdictOf(secret, { ...signed, more: 'x' }, body, type),
        verdictOf(secret, signed, body.subarray(0, -1), type),
        verdictOf(secret, signed, body, type),
      ]
      assert.deepEqual(verdicts, ['right', 'wrong', 'wrong', 'wrong', 'wrong', 'right'], `seed ${seed}`)
    }
  })

  it('accepts secrets around the size of a block, and input around the size of its buffer', () => {
    for (let bytes = 0; bytes <= 80; bytes++) {
      const [secret, long] = ['s'.repeat(bytes), 'x'.repeat(GATHERED_BYTES_MAX - bytes)]
      for (const [a, body] of [
        ['a', long],
        [long, 'body'],
        [`${long}\u0001`, ''],
      ] as const) {
        const Signature = plainHmac(secret, { a }, Buffer.from(body))
        assert.equal(verdictOf(secret, { a, Signature }, Buffer.from(body)), 'right', `${bytes} bytes`)
      }
    }
  })

  it('compares each bit, and does not complete a signature with the one before it', () => {
    const right = plainHmac('secret', { a: '1' })
    const flipped = Array.from({ length: 160 }, (_, bit) => {
      const digest = Buffer.from(right, 'base64')
      digest.writeUInt8(digest.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
      return digest.toString('base64')
    })
    for (const wrong of [...flipped, '', '='.repeat(28), right.slice(0, 20).padEnd(28, '='), `${right}=`]) {
      assert.equal(verdictOfJson('"a":"1"', right), 'right')
      assert.equal(verdictOfJson('"a":"1"', wrong), 'wrong', wrong)
    }
    assert.equal(verdictOfJson('"a":"1"', right.replace('=', '\\u003d')), 'right')
    assert.equal(verdictOf('secret', { a: '1' }), 'wrong')
  })

  it('checks names and repeated values again in a header that looks like the one before it', () => {
    const signature = plainHmac('secret', { aa: '1', ab: '2' })
    for (const [fields, verdict] of [
      ['"aa":"1","ab":"2"', 'right'],
      ['"ac":"1","ab":"2"', 'wrong'],
      ['"aa":"1","ab":"2","aa":"1"', 'right'],
      ['"aa":"3","ab":"2","aa":"1"', 'ambiguous'],
      ['"aa":"1","ab":"2","aa":"11"', 'ambiguous'],
      ['"aa":"1","ab":"2","ac":"1"', 'wrong'],
      ['"aa":"1","a\\u0062":"2"', 'ambiguous'],
      ['"aa":"1","ab":"2","_UNIQUE_KEY_QUERY":"true","_UNIQUE_KEY_QUERY":"true"', 'right'],
    ] as const)
      assert.equal(verdictOfJson(fields, signature), verdict, fields)
  })
})
