import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { protobufSchema } from './protobuf-schema.ts'

function messageOf(name: string, fieldCount: number): string {
  const fields = Array.from({ length: fieldCount }, (_, n) => `int32 f${n} = ${n + 1};`)
  return `message ${name} { ${fields.join(' ')} }`
}

function parse(text: string, imported = ''): unknown {
  const file = (name: string, body: string) => ({ name, text: `syntax = "proto3"; ${body}` })
  return protobufSchema(file('main.proto', text), (name) => file(name, imported))
}

describe('a Protobuf schema', () => {
  it('has a limit for the fields of a message', () => {
    assert.throws(() => parse(messageOf('Wide', 2001)), /Wide has more than 2000 fields/)
  })

  it('has a limit for all fields, with those of its imports', () => {
    const narrow = Array.from({ length: 200 }, (_, n) => messageOf(`M${n}`, 50)).join(' ')
    assert.throws(
      () => parse(`import "more.proto"; ${narrow}`, messageOf('More', 1)),
      /more than 10000 fields/,
    )
    assert.ok(parse(narrow))
  })
})
