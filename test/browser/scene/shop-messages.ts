// The messages of the shop. Each follows from its number.
import type { Message } from '#ternmq/client/index.ts'

const CUSTOMERS = [
  'Ada Okafor',
  'Li Wei',
  'Marta Nowak',
  'José Álvarez',
  'Yuki Tanaka',
  'Noah Fischer',
  'Sara Amin',
]
const REGIONS = ['eu-west', 'ap-east', 'us-east']
const PRODUCTS = [
  { sku: 'LAMP-204', name: 'Desk lamp', cents: 3490 },
  { sku: 'MUG-017', name: 'Stoneware mug', cents: 1250 },
  { sku: 'BAG-880', name: 'Canvas backpack', cents: 7900 },
  { sku: 'TEA-031', name: 'Green tea, 250 g', cents: 890 },
  { sku: 'PEN-512', name: 'Fountain pen', cents: 4600 },
]

function pick<Item>(items: readonly Item[], number: number): Item {
  return items[number % items.length] as Item
}

/** Order 4711 has the tag `created`. */
export function order(number: number): Message {
  const state =
    number % 37 === 0 ? 'flagged' : pick(['paid', 'created', 'created', 'shipped', 'paid'], number)
  const items = Array.from({ length: 1 + (number % 3) }, (_, index) => ({
    ...pick(PRODUCTS, number + 2 * index),
    quantity: 1 + ((number + index) % 2),
  }))
  const totalCents = items.reduce((sum, { cents, quantity }) => sum + cents * quantity, 0)
  const customer = { id: 100 + (number % 420), name: pick(CUSTOMERS, number % 420) }
  return {
    topic: 'orders',
    tag: state,
    keys: `order-${number}`,
    properties: { region: pick(REGIONS, number), totalCents: String(totalCents) },
    body: JSON.stringify({ orderId: number, state, customer, totalCents, currency: 'EUR', items }),
  }
}

/** Each eighth payment is in a currency that the ledger did not know. */
export function payment(number: number): Message {
  const currency = number % 8 === 3 ? 'CHF' : 'EUR'
  const method = pick(['card', 'transfer', 'card', 'wallet', 'card'], number)
  const cents = pick(PRODUCTS, number).cents * (1 + (number % 3))
  return {
    topic: 'payments',
    tag: method,
    keys: `payment-${number}`,
    properties: { currency },
    body: JSON.stringify({ paymentId: number, orderId: number - 5000, method, cents, currency }),
  }
}

export function click(number: number): Message {
  const session = `session-${300 + (number % 97)}`
  const path = `/products/${pick(PRODUCTS, number).sku}`
  return {
    topic: 'clicks',
    tag: pick(['view', 'view', 'cart'], number),
    keys: session,
    body: JSON.stringify({ session, path, device: pick(['phone', 'desktop'], number) }),
  }
}

export function email(
  number: number,
  template = pick(['receipt', 'newsletter', 'receipt'], number),
): Message {
  const to = `customer-${100 + (number % 420)}@example.com`
  return {
    topic: 'emails',
    tag: template,
    keys: `email-${number}`,
    body: JSON.stringify({ to, name: pick(CUSTOMERS, number % 420), template }),
  }
}

export function auditEntry(number: number): Message {
  const action = pick(['login', 'price-changed', 'refund'], number)
  return {
    topic: 'audit-trail',
    tag: action,
    keys: `entry-${number}`,
    body: JSON.stringify({ entry: number, action, clerk: pick(['ines', 'tom'], number) }),
  }
}
