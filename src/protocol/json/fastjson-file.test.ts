import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { runToEnd } from '../../base/steps.ts'
import { readFastJson } from './fastjson.ts'
import { readFastJsonFile } from './fastjson-file.ts'
import { prettyFastJson, prettyFastJsonBytes } from './fastjson-writer.ts'

describe('readFastJsonFile', () => {
  it('returns the same for pieces of any size', () => {
    fc.assert(
      fc.property(fc.jsonValue({ maxDepth: 5 }), fc.integer({ min: 1, max: 60 }), (value, pieceBytes) => {
        const text = prettyFastJson(value as Parameters<typeof prettyFastJson>[0])
        assert.deepEqual(runToEnd(readFastJsonFile(Buffer.from(text), pieceBytes)), readFastJson(text))
        assert.deepEqual(
          prettyFastJsonBytes(readFastJson(text)).toString(),
          prettyFastJson(readFastJson(text)),
        )
      }),
    )
  })

  it('reads keys that contain brackets, quotes and numbers', () => {
    const text = `{"a{,\\"]":{0:1,1:2},\n\t'b':[[1,2],{"c":"}"}],7:"x" , "k":{{"q":0}:1}}`
    for (let pieceBytes = 1; pieceBytes < 70; pieceBytes++)
      assert.deepEqual(runToEnd(readFastJsonFile(Buffer.from(text), pieceBytes)), readFastJson(text))
  })

  it('names the line of a mistake, for pieces of any size', () => {
    const text = '{\n"ü": {\n"a": [1, 2],\n"b": [3,],\n"c": 4\n}\n}'
    assert.throws(() => readFastJson(text), /in line 4\b/)
    for (let pieceBytes = 1; pieceBytes < 50; pieceBytes++)
      assert.throws(() => runToEnd(readFastJsonFile(Buffer.from(text), pieceBytes)), /in line 4\b/)
  })

  it('rejects invalid content wherever a piece ends', () => {
    for (const text of [
      '{"a":1,}',
      '[1,,2]',
      '{"a":[1,2}}',
      '{"a":[1] 2}',
      '{"a":1} x',
      '{"a":01}',
      '{,"a":1}',
    ])
      for (let pieceBytes = 1; pieceBytes < 15; pieceBytes++)
        assert.throws(
          () => runToEnd(readFastJsonFile(Buffer.from(text), pieceBytes)),
          { kind: 'badBody' },
          text,
        )
  })

  it('rejects truncated content', () => {
    const content = Buffer.from('{"a":{"b":[1,2,3],"c":"dddd"},"e":5}')
    for (let end = 0; end < content.length; end++)
      for (const pieceBytes of [1, 10, 100])
        assert.throws(() => runToEnd(readFastJsonFile(content.subarray(0, end), pieceBytes)), {
          kind: 'badBody',
        })
  })
})
