import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { describe, it } from 'node:test'
import { messageOf } from '../../../base/errors.ts'
import { LineError, readUserLines } from '../../../base/written/lines.ts'
import { savedForms } from '../../../base/written/test-kit/test-forms.ts'
import type { FileMessage } from '../../formats/message-fields.ts'
import { type MessageFormat, messageReader } from './message-formats.ts'

/** @returns the messages, or the first mistake with its line */
async function read(
  format: MessageFormat,
  content: string | Buffer,
  partBytes = 1000,
): Promise<FileMessage[] | string> {
  const bytes = Buffer.from(content)
  const parts = Array.from({ length: Math.ceil(bytes.length / partBytes) }, (_, at) =>
    bytes.subarray(at * partBytes, (at + 1) * partBytes),
  )
  const reader = messageReader(format)
  const messages: FileMessage[] = []
  let at = 0
  try {
    for await (const lines of readUserLines(Readable.from(parts)))
      for (const line of lines) {
        at = line.number
        if (line.problem !== undefined) throw new LineError(at, line.problem)
        const entry = reader.add(line)
        if (entry) messages.push(entry.read(0))
      }
    reader.end?.()
    return messages
  } catch (error) {
    return `${error instanceof LineError ? error.line : at}: ${messageOf(error)}`
  }
}

const TWO: FileMessage[] = [
  { body: 'Größe, "L";\n\n😀', tag: 'A', keys: ['007', 'k2'], properties: { City: '1.10' } },
  { body: 'b', delayLevel: 3 },
]
const QUOTED = '"Größe, ""L"";\n\n😀"'
const HEADER = 'body,tag,keys,delayLevel,property.City'
const ROWS = `${QUOTED},A,007 k2,,1.10\nb,,,3,\n`

describe('a file of messages', () => {
  const samples: [MessageFormat, string, FileMessage[]][] = [
    ['lines', 'one\n\n  \n zwölf 😀 \n\uFFFD', [{ body: 'one' }, { body: ' zwölf 😀 ' }, { body: '\uFFFD' }]],
    ['csv', `${HEADER}\n${ROWS}`, TWO],
    ['ndjson', `${TWO.map((each) => JSON.stringify(each)).join('\n\n')}\n`, TWO],
  ]
  for (const [format, text, messages] of samples)
    it(`as ${format} means the same however it is saved, and wherever its parts end`, async () => {
      for (const [form, content] of savedForms(text))
        for (const partBytes of [1, 3, 1000])
          assert.deepEqual(await read(format, content, partBytes), messages, `${form}, ${partBytes}`)
    })

  const separated = (separator: string): string =>
    `${HEADER}\nQ,A,007 k2,,1.10\nb,,,3,\n`.replaceAll(',', separator).replace('Q', QUOTED)
  const spreadsheets: Record<string, string> = {
    semicolons: separated(';'),
    tabs: separated('\t'),
    'a line sep=': `sep=~\n${separated('~')}`,
    'spaces after commas': separated(', '),
    'a title and empty rows': `Orders of May,,,,\n,,,,\n\n${HEADER}\n,,,,\n${ROWS},,,,\n\n`,
    'other spellings of names': `BODY,Tags, Key ,delay_level,Properties.City\n${ROWS}`,
    'quotes everywhere': `"body","tag","keys","delayLevel","property.City"\n${QUOTED},"A","007 k2","","1.10"\n"b","","","3",""`,
    'empty columns and short rows': `,${HEADER},,\n,${QUOTED},A,007 k2,0,1.10,,\n,b,,,3.0`,
    'a second file joined to it': `${HEADER}\n${QUOTED},A,007 k2,,1.10\n\uFEFF${HEADER}\nb,,,3,`,
    'properties in one column': `properties,body,tag,keys,delayLevel\n"{""City"":1.10}",${QUOTED},A,007 k2\n,b,,,3`,
  }
  for (const [form, text] of Object.entries(spreadsheets))
    it(`is read as CSV with ${form}`, async () => assert.deepEqual(await read('csv', text), TWO))

  it('keeps bodies as they are written', async () => {
    const body = '{"id": 12345678901234567890, "a": [1.10, "}\\","]}'
    assert.deepEqual(await read('ndjson', `{"Body": ${body}, "tag": null, "keys": 7}`), [
      { body, keys: ['7'] },
    ])
    assert.deepEqual(await read('csv', 'body\n1,5\nbody\n{"a":1}'), [
      { body: '1,5' },
      { body: 'body' },
      { body: '{"a":1}' },
    ])
    assert.deepEqual(await read('csv', 'bodyBase64,delayMs,hashKey\nAP8=,2s,h'), [
      { body: Buffer.from([0, 255]), delayMs: 2000, hashKey: 'h' },
    ])
    assert.deepEqual(await read('csv', 'body,deliverAt\na,2026-12-18T18:00Z'), [
      { body: 'a', deliverAtMs: Date.UTC(2026, 11, 18, 18) },
    ])
  })

  it('is refused with the line and the cause', async () => {
    const mistakes: [MessageFormat, string | Buffer, RegExp][] = [
      ['lines', Buffer.from('a\nGröße', 'latin1'), /^2: the file is not UTF-8/],
      ['lines', 'PK\u0003\u0004\0', /^1: this is not text/],
      ['csv', 'a,b\nc,d', /^1: the first row must name the columns/],
      ['csv', 'body,tga\na,b', /^1: column "tga" is unknown\. Did you mean tag\?/],
      ['csv', 'body,price\na,b', /^1: column "price" is unknown.*property\.NAME/],
      ['csv', 'body,tag,Tags', /^1: column tag is given twice/],
      ['csv', 'body,tag\na,b,c', /^2: cell 3 has no column name/],
      ['csv', 'body,tag\na,\n"b\nc,d', /^3: a quote is not closed/],
      ['csv', 'body,tag\n"a \\"b\\"",c', /^2: text follows a closing quote/],
      ['csv', 'body,tag\na,A\nb;B', /^3: the row has one cell/],
      ['csv', '```\nbody,tag\na,A\n```', /^4: the row has one cell/],
      ['csv', 'body,tag\n,A', /^2: body is missing/],
      ['csv', 'body;delayMs\na;1.000', /^2: delayMs must be an integer.*"1\.000"/],
      ['csv', 'body,deliverAt\na,01/02/2027', /^2: deliverAt must be a time/],
      ['csv', 'body,deliverAt\na,46374', /^2: deliverAt must be a time/],
      ['csv', 'bodyBase64\n%%', /^2: bodyBase64 is not Base64/],
      ['ndjson', '{"bodyBase64":"AP%8=","propertyMap":{}}', /^1: bodyBase64 is not Base64/],
      ['ndjson', '{"body":"a"}\n{"body":"b"', /^2: each line must be one JSON object/],
      ['ndjson', '[{"body":"a"}]', /^1: .*jq -c/],
      ['ndjson', '{"order":1}', /^1: key "order" is unknown.*--format lines/],
      ['ndjson', '{"body":"a","body":"b"}', /^1: body is given twice/],
      ['ndjson', '{"body":"a","keys":["a b"]}', /^1: keys must be strings without spaces/],
      ['ndjson', '{"body":"a","tag":["A"]}', /^1: tag must be one value/],
    ]
    for (const [format, content, message] of mistakes)
      assert.match(String(await read(format, content)), message)
  })
})
