import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JsonOnly, type Value } from '../verb.ts'
import { CsvWriter } from './csv.ts'

function cellOf(value: Value): string {
  return new CsvWriter(['a']).line({ a: value }).slice('\ufeffa\r\n'.length, -2)
}

test('CSV begins with a byte order mark and a header, also without rows', () => {
  const csv = new CsvWriter()
  assert.equal(csv.line({ a: '订单', b: -1, c: new JsonOnly(1) }), '\ufeffa,b\r\n订单,-1\r\n')
  assert.equal(csv.line({ b: true }) + csv.end(), ',true\r\n')
  assert.equal(new CsvWriter(['a', '=b']).end(), "\ufeffa,'=b\r\n")
})

test('text that a spreadsheet would run or convert gets an apostrophe', () => {
  const formulas = ['=1+1', '+1', '-a', '@SUM(A1)', '＝1', '＋1', '－1', '＠a', '\u200b=1', "'a"]
  const values = ['007', '12345678901234567890', '1E5', '1/2', '2026-12-18', '50%', '$5', '(5)', '12:30']
  for (const text of [
    ...formulas,
    ...values,
    '192.168.100.200',
    'SEPT2',
    '1-Mar',
    'TRUE',
    '#N/A',
    '１２',
    '3月4日',
  ])
    assert.equal(cellOf(text), `'${text}`)
  for (const text of ['  =1', '\ta', '\ra', '\u3000＝1', ' 12 ', '1,5'])
    assert.equal(cellOf(text), `"'${text}"`)
})

test('other text is only quoted', () => {
  for (const text of ['order-1', '7F0000011E5A', 'e5', 'may', '127.0.0.1:10911', '10.240.0.2', 'a=b', ''])
    assert.equal(cellOf(text), text)
  assert.equal(cellOf('a "b",\n- c'), '"a ""b"",\n- c"')
  assert.equal(cellOf(new JsonOnly({ a: 1 })), '"{""a"":1}"')
})

test('no formula begins where a spreadsheet that splits at semicolons begins a cell', () => {
  assert.equal(cellOf('a;=1\n@SUM(1)\t-cmd|x'), `"a;'=1\n'@SUM(1)\t'-cmd|x"`)
})

test('a time has its zone', () => {
  const row = { at: '2026-12-18 18:00:00.000', atIso: new JsonOnly('2026-12-18T18:00:00.000+01:00') }
  assert.match(new CsvWriter().line(row), /\n2026-12-18T18:00:00.000\+01:00\r\n$/)
})
