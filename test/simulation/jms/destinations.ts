import type { Destination } from '#ternmq/modules/amqp/model/jms-message/destination.ts'

export const OPENWIRE_PORT = 61_616
export const DELAY_MS_MAX = 3000

/** The first word of a JMS topic. It also is a RocketMQ topic. */
export const TOPIC = 'orders'

export type Color = 'red' | 'blue'

/** A queue or a durable subscription. */
export interface Source {
  readonly destination: Destination
  /** Also the client id. */
  readonly subscription?: string
  /** The selector accepts only this. */
  readonly color?: Color
}

const queue = (name: string): Destination => ({ kind: 'queue', name })
const topic = (name: string): Destination => ({ kind: 'topic', name })

/** `work` and `red` are consumed during the faults, and the others at the end. */
export const SOURCES = {
  kept: { destination: queue('kept') },
  moved: { destination: queue('moved') },
  all: { destination: topic('*.new'), subscription: 'all' },
  work: { destination: queue('work') },
  red: { destination: topic('events.new'), subscription: 'red', color: 'red' },
} as const satisfies Record<string, Source>

export type Place = keyof typeof SOURCES | 'topic'

/** The destinations of a send, and the places that must get it. */
export const ROUTES = {
  kept: { destinations: [queue('kept')], places: ['kept'] },
  work: { destinations: [queue('work')], places: ['work'] },
  events: { destinations: [topic('events.new')], places: ['all', 'red'] },
  composite: {
    destinations: [queue('kept'), queue('work'), topic('events.new')],
    places: ['kept', 'work', 'all', 'red'],
  },
  moved: { destinations: [queue('moved')], places: ['moved'] },
  crossing: { destinations: [topic(`${TOPIC}.new`)], places: ['all', 'topic'] },
} as const satisfies Record<string, { destinations: readonly Destination[]; places: readonly Place[] }>

export type Route = keyof typeof ROUTES

export function queueNameOf({ destination, subscription }: Source): string {
  return subscription ? `jms.durable.${subscription}.${subscription}` : destination.name
}
