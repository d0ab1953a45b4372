import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'

/** Has the schema files. */
export const FOLDER = resolve('test/vectors/confluent')

type Name = 'order' | 'key' | 'raw' | 'customer' | 'payment' | 'refund' | 'reason' | 'invoice' | 'line'

const vectors: { bodies: Record<Name, string>; responses: Record<string, object> } = JSON.parse(
  readFileSync(`${FOLDER}/vectors.json`, 'utf8'),
)

/** What a registry responds, by the path below its URL. */
export const { responses } = vectors

/** A value as Confluent's serializer has written it. */
export function recorded(name: Name): Buffer {
  return Buffer.from(vectors.bodies[name], 'hex')
}

/** The values that record.py has serialized. */
export const ORDER = {
  id: '9007199254740993',
  note: '<b>风筝</b>',
  state: 'PAID',
  payer: { string: 'ann' },
  total: '-12345678901234567890.05',
  placed: '2026-03-04T05:06:07.890123Z',
  local: '1970-01-01T00:00:01.500',
  day: '1969-12-31',
  time: '13:14:15.016',
  fee: '0.005',
  tax: '-1.500',
  seal: '0x00ff',
  weights: [0.1, 'Infinity'],
  flags: Object.fromEntries([['__proto__', true]]),
}

export const PAYMENT = {
  payment_id: '18446744073709551615',
  state: 'PAID',
  amount: { currency: 'EUR', cents: '-9223372036854775808' },
  paid: '2026-03-04T05:06:07.890Z',
  note: 'thanks',
  account: 0,
  parts: ['1', '-9007199254740993'],
  fees: { bank: { currency: '', cents: '5' } },
  seal: '0x00ff',
  rate: 0.1,
  tries: 0,
  earlier: ['NEW', 7],
}
