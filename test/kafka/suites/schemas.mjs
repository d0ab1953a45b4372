// Compares the gateway's schema tables with Kafka's own definitions, for each version that it offers. Random
// messages are encoded from those definitions. The gateway must read each to its end, and write the same bytes.

import assert from 'node:assert/strict'
import { randomBytes, randomInt } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { REFUSED_CALLS } from '../../../dist/modules/kafka/gateway/admin/refused-calls.js'
import { WireReader } from '../../../dist/modules/kafka/gateway/codec/wire-reader.js'
import { WireWriter } from '../../../dist/modules/kafka/gateway/codec/wire-writer.js'
import { projectDir } from '../../interop/runner/places.mjs'
import { runToEnd } from '../../interop/runner/processes.mjs'
import { inSuite } from '../runner/build.mjs'

const SAMPLES = 30
const FOLDER = 'common/message'
const SIZES = { int8: 1, int16: 2, uint16: 2, int32: 4, uuid: 16 }

export const schemasSuite = {
  name: 'schemas',
  needs: ['java4'],
  names: () => ['layouts'],
  isTernmqOnly: true,
  async run({ name, dir, checks, report }) {
    if (checks.length > 0 && !checks.includes('layouts')) return
    const lib = inSuite('java/kafka4/target/lib')
    const jar = join(
      lib,
      readdirSync(lib).find((each) => each.startsWith('kafka-clients')),
    )
    const logFile = join(dir, 'jar.log')
    await runToEnd({
      name: 'jar',
      command: 'jar',
      args: ['xf', jar, FOLDER],
      cwd: dir,
      logFile,
      limitMs: 120_000,
    })
    for (const api of await gatewayApis()) {
      await report.check(`${name} layouts ${api.name}`, () => {
        for (const side of ['Request', 'Response']) compare(api, side, definitionOf(dir, api.name + side))
      })
    }
    for (const handler of REFUSED_CALLS)
      await report.check(`${name} layouts ${handler.api.name}`, () => checkRefusal(handler, dir))
  },
}

async function gatewayApis() {
  const folder = join(projectDir, 'dist/modules/kafka/gateway')
  const files = readdirSync(folder, { recursive: true }).filter((file) => /(?<!\.test)\.js$/.test(file))
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)))))
  const apis = new Set(
    modules.flatMap(Object.values).filter((value) => value?.request && value.versionMax >= 0),
  )
  assert.ok(apis.size >= 22, `found only ${apis.size} calls`)
  return [...apis].sort((a, b) => a.key - b.key)
}

function definitionOf(dir, name) {
  return JSON.parse(readFileSync(join(dir, FOLDER, `${name}.json`), 'utf8').replace(/^\s*\/\/.*$/gm, ''))
}

/** @param versions such as `3+`, `0-5`, `2` or `none` */
function has(versions, version) {
  if (versions === undefined || versions === 'none') return false
  const [first, last = first] = versions.replace('+', '-Infinity').split('-').map(Number)
  return version >= first && version <= last
}

function compare(api, side, definition) {
  assert.equal(api.key, definition.apiKey)
  const type = side === 'Request' ? api.request : api.response
  for (let version = api.versionMin; version <= api.versionMax; version++) {
    const where = `${side} v${version}`
    const isFlexible = has(definition.flexibleVersions, version)
    assert.equal(version >= (api.flexibleSince ?? Infinity), isFlexible, `${where}: flexible`)
    // Kafka 4 no longer describes the versions that it has dropped
    if (!has(definition.validVersions, version)) continue
    for (let sample = 0; sample < SAMPLES; sample++) {
      const form = { definition, version, isFlexible, hasNulls: side === 'Request' }
      const bytes = Buffer.from(structOf(definition.fields, form))
      const reader = new WireReader().begin(bytes, 0, bytes.length, isFlexible)
      const writer = new WireWriter().begin(isFlexible)
      try {
        type.write(writer, type.read(reader, version), version)
      } catch (error) {
        throw new Error(`${where}: ${error.message}`)
      }
      assert.ok(reader.at === bytes.length && writer.take().equals(bytes), `${where}: other bytes`)
    }
  }
}

/** The schemas of such a call are partial. So its response to a random request is read by Kafka's definition. */
function checkRefusal({ api, handle }, dir) {
  const [request, definition] = ['Request', 'Response'].map((side) => definitionOf(dir, api.name + side))
  assert.equal(api.key, request.apiKey)
  assert.ok(!has(request.validVersions, api.versionMax + 1), 'Kafka has a later version')
  for (let sample = 0; sample < SAMPLES; sample++) {
    const version = sample % (api.versionMax + 1)
    const form = { definition, version, isFlexible: has(request.flexibleVersions, version) }
    assert.equal(version >= api.flexibleSince, form.isFlexible)
    const readerOf = (bytes) => new WireReader().begin(bytes, 0, bytes.length, form.isFlexible)
    const asked = readerOf(Buffer.from(structOf(request.fields, { ...form, definition: request })))
    const writer = new WireWriter().begin(form.isFlexible)
    api.response.write(writer, handle(api.request.read(asked, version)), version)
    const reader = readerOf(writer.take())
    skipValue(reader, { type: 'Response', fields: definition.fields }, form)
    assert.equal(reader.at, reader.end, `v${version}: other bytes`)
  }
}

function skipValue(reader, { fields, nullableVersions, type }, form) {
  const size = { ...SIZES, bool: 1, int64: 8 }[type]
  const mayBeNull = has(nullableVersions, form.version)
  if (size) reader.skip(size)
  else if (type === 'string' || type === 'bytes') assert.ok(reader[type]() !== null || mayBeNull)
  else if (type.startsWith('[]'))
    for (let count = reader.count(); count > 0; count--)
      skipValue(reader, { fields, type: type.slice(2) }, form)
  else if (!mayBeNull || reader.int8() >= 0) {
    for (const field of presentOf(fields, form)) skipValue(reader, field, form)
    reader.skipTags()
  }
}

function presentOf(fields, { version }) {
  return fields.filter((field) => has(field.versions, version) && !has(field.taggedVersions, version))
}

function structOf(fields, form) {
  return [
    ...presentOf(fields, form).flatMap((field) => fieldOf(field, form)),
    ...(form.isFlexible ? [0] : []),
  ]
}

function fieldOf(field, form) {
  if (/^[A-Z]/.test(field.type) && has(field.nullableVersions, form.version))
    return randomInt(4) === 0 ? [255] : [1, ...randomOf(field.type, field, form)]
  const isNull = form.hasNulls && has(field.nullableVersions, form.version) && randomInt(4) === 0
  return isNull ? lengthOf(-1, field.type, form) : randomOf(field.type, field, form)
}

function randomOf(type, field, form) {
  if (type === 'bool') return [randomInt(2)]
  // the gateway has 53 bits
  if (type === 'int64') return [0, 0, ...randomBytes(6)]
  // NaN has several encodings
  if (type === 'float64') return [0x40, ...randomBytes(7)]
  if (type in SIZES) return [...randomBytes(SIZES[type])]
  const count = randomInt(3)
  const items = (item) => [...lengthOf(count, type, form), ...Array.from({ length: count }, item).flat()]
  if (type.startsWith('[]')) return items(() => randomOf(type.slice(2), field, form))
  if (['string', 'bytes', 'records'].includes(type)) return items(() => randomInt(97, 123))
  return structOf(
    field.fields ?? form.definition.commonStructs.find(({ name }) => name === type).fields,
    form,
  )
}

/** @param length from -1 to 126 */
function lengthOf(length, type, { isFlexible }) {
  if (isFlexible) return [length + 1]
  return [...Array(type === 'string' ? 1 : 3).fill(length < 0 ? 255 : 0), length & 255]
}
