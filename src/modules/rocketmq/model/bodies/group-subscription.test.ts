import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { tagSubscription } from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression } from '../../../../protocol/model/tag-expression.ts'
import {
  decodeGroupForbidden,
  decodeGroupSubscription,
  encodeGroupForbidden,
  encodeGroupSubscription,
} from './group-subscription.ts'

describe('GroupSubscription', () => {
  it('is decoded as encoded for a connected group and another one', () => {
    const offline = { group: 'G', topic: 'T' }
    const online = { ...offline, subscriptionData: tagSubscription('T', parseTagExpression('TagA'), 1n) }
    for (const given of [offline, online]) {
      assert.deepEqual(decodeGroupSubscription(encodeGroupSubscription(given)), given)
    }
  })
})

describe('GroupForbidden', () => {
  it('is decoded as encoded', () => {
    const forbidden = { group: 'G', topic: 'T', readable: false }
    assert.deepEqual(decodeGroupForbidden(encodeGroupForbidden(forbidden)), forbidden)
  })
})
