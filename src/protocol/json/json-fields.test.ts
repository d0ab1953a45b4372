import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFastJson } from './fastjson.ts'
import { JsonFields, readInteger, readText } from './json-fields.ts'

const fieldsOf = (text: string): JsonFields => new JsonFields(readFastJson(text), 'body')

describe('JsonFields', () => {
  it('reads fields of the expected types', () => {
    const fields = fieldsOf('{"s":"x","i":-7,"l":1795224471345345566,"d":0.5,"b":true,"w":"B","n":null}')
    assert.equal(fields.text('s'), 'x')
    assert.equal(fields.int32('i'), -7)
    assert.equal(fields.integer('i'), -7)
    assert.equal(fields.int64('l'), 1795224471345345566n)
    assert.equal(fields.number('d'), 0.5)
    assert.equal(fieldsOf('{"d":"-1.5"}').number('d'), -1.5, 'as the C++ client writes numbers')
    assert.equal(fields.number('l'), Number(1795224471345345566n))
    assert.equal(fields.flag('b'), true)
    assert.equal(fields.word('w', ['A', 'B']), 'B')
    assert.equal(fields.has('n'), false)
  })

  it('uses the default for missing and null fields', () => {
    const fields = fieldsOf('{"n":null}')
    assert.equal(fields.text('n', 'x'), 'x')
    assert.equal(fields.int32('n', 1), 1)
    assert.equal(fields.int64('n', 0n), 0n)
    assert.equal(fields.flag('n', false), false)
    assert.equal(fields.word('n', ['A'], 'A'), 'A')
    assert.deepEqual(fields.texts('n'), [])
    assert.equal(fields.table('n', readText).size, 0)
    assert.equal(fields.optionalObject('n'), undefined)
  })

  it('reads the format of C++ clients: numbers as strings, enums as ordinals', () => {
    const fields = fieldsOf('{"i":"12","l":"1795224471345345566","w":1,"b":"false"}')
    assert.equal(fields.int32('i'), 12)
    assert.equal(fields.int64('l'), 1795224471345345566n)
    assert.equal(fields.word('w', ['A', 'B']), 'B')
    assert.equal(fields.flag('b'), false)
  })

  it('includes the path of the invalid field in the error', () => {
    const fields = fieldsOf(
      '{"s":1,"i":2147483648,"l":99999999999999999999,"big":9007199254740993,' +
        '"list":[{"a":1},2],"table":{"k":1},"q":{{"x":1}:1}}',
    )
    const wrong: [() => unknown, string][] = [
      [() => fields.text('s'), 'body.s must be a string'],
      [() => fields.text('none'), 'body.none is missing'],
      [() => fields.int32('i'), 'body.i must be a 32-bit integer'],
      [() => fields.int64('l'), 'body.l must be a 64-bit integer'],
      [() => fields.int64('list'), 'body.list must be a 64-bit integer'],
      [() => fields.integer('big'), 'body.big must be an integer of at most 53 bits'],
      [() => fields.flag('i'), 'body.i must be true or false'],
      [() => fields.word('i', ['A', 'B']), 'body.i must be one of A, B'],
      [() => fields.number('list'), 'body.list must be a number'],
      [() => fields.objects('list', (item) => item.text('a')), 'body.list[0].a must be a string'],
      [() => fields.objects('list', (item) => item.raw('a')), 'body.list[1] must be an object'],
      [() => fields.texts('table'), 'body.table must be a list'],
      [() => fields.table('list', readText), 'body.list must be an object'],
      [() => fields.table('table', readText), 'body.table.k must be a string'],
      [() => fields.table('q', readText), 'body.q must be an object'],
      [() => fields.object('s'), 'body.s must be an object'],
      [
        () => fields.numberedTable('table', readInteger),
        'body.table must be a table with numbers as keys, got "k"',
      ],
      [() => fields.keyedTable('q', (key) => key.text('x'), readInteger), 'body.q key.x must be a string'],
      [
        () => fields.keyedTable('table', (key) => key.text('x'), readInteger),
        'invalid JSON at character 0: expected a value',
      ],
    ]
    for (const [read, message] of wrong) assert.throws(read, { kind: 'badBody', message }, message)
  })

  it('reads tables with numbers or objects as keys, also if the keys are strings', () => {
    const fields = fieldsOf('{"n":{0:5,"1":6},"q":{{"x":"a"}:1},"text":{"{\\"x\\":\\"b\\"}":2},"empty":{}}')
    assert.deepEqual(
      [...fields.numberedTable('n', readInteger)],
      [
        [0, 5],
        [1, 6],
      ],
    )
    for (const key of ['-0', '"07"', '"1.5"', '"x"', '""']) {
      const odd = fieldsOf(`{"n":{${key}:5}}`)
      assert.throws(() => odd.numberedTable('n', readInteger), { kind: 'badBody' }, key)
    }
    const keyed = (name: string) => [...fields.keyedTable(name, (key) => key.text('x'), readInteger)]
    assert.deepEqual(['q', 'text', 'empty'].map(keyed), [[['a', 1]], [['b', 2]], []])
  })

  it('rejects a body that is not an object', () => {
    for (const text of ['', '[]', '1', 'null', '{{"a":1}:1}']) {
      assert.throws(() => JsonFields.ofBody(Buffer.from(text), 'body'), { kind: 'badBody' }, text)
    }
  })
})
