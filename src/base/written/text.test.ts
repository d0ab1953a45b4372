import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { savedForms } from './test-kit/test-forms.ts'
import { decodeUserText, USER_FILE_BYTES_MAX } from './text.ts'

const read = (content: Buffer): string => decodeUserText({ path: 'a.conf', content, kind: 'badSetting' })

describe('writtenText', () => {
  it('reads text in the encodings and with the line ends that editors use', () => {
    const text = 'a=Größe\nb=2\n'
    for (const [form, content] of savedForms(text)) assert.equal(read(content), text, form)
    assert.equal(read(Buffer.alloc(0)), '')
    assert.equal(read(Buffer.from('\uFEFFa=1\n\uFEFFb=2')), 'a=1\nb=2')
  })

  it('refuses other content, with its place', () => {
    // as after >> in Windows PowerShell
    const mixed = Buffer.concat([Buffer.from('a=1\n'), Buffer.from('b=2', 'utf16le')])
    assert.throws(() => read(mixed), { message: /^a\.conf:2:2: .* Save the whole file as UTF-8/ })
    assert.throws(() => read(Buffer.from('fffe000061000000', 'hex')), { message: /^a\.conf:1:1: / })
    assert.throws(() => read(Buffer.alloc(USER_FILE_BYTES_MAX + 1, 'a')), { message: /larger than 32 MiB/ })
  })
})
