import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FRAME_PREFIX_BYTES } from '#ternmq/protocol/frame/frame.ts'
import { HeaderScan } from '#ternmq/protocol/frame/header-scan.ts'
import { RequestSigner, SIGNATURE } from '#ternmq/protocol/frame/signature.ts'
import { SignatureCheck } from '#ternmq/protocol/frame/signature-check.ts'
import { frameVectors } from './vectors.ts'

/** Invented for the capture (README.md). */
const SECRET = '12345678'

describe('signatures of the official client', () => {
  const signed = frameVectors().filter(
    ({ part, decoded }) => part === 'request' && decoded.extFields?.[SIGNATURE] !== undefined,
  )

  it('are in the capture', () => {
    assert.equal(signed.length, 4)
  })

  for (const { name, frame, body, decoded } of signed) {
    it(`${name} is verified and reproduced`, () => {
      const scan = new HeaderScan()
      const headerEnd = FRAME_PREFIX_BYTES + decoded.headerLength
      scan.read(frame, FRAME_PREFIX_BYTES, headerEnd, 0)
      const check = new SignatureCheck()
      assert.equal(check.verdict(scan, headerEnd, frame.length, SECRET), 'right')
      assert.equal(check.verdict(scan, headerEnd, frame.length, `${SECRET}9`), 'wrong')
      const { AccessKey: accessKey = '', Signature: signature, ...fields } = decoded.extFields ?? {}
      const signer = new RequestSigner({ accessKey, secretKey: SECRET })
      assert.equal(signer.signed(fields, body)[SIGNATURE], signature)
    })
  }
})
