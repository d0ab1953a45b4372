import { MqError } from '../../../base/errors.ts'

/** Thrown when a client uses a new topic that must first be added to the catalogue. */
export class TopicPending extends MqError {
  /** Resolves once the topic is created, and before new requests find it, so that waiting messages keep their order. */
  readonly created: Promise<void>

  constructor(name: string, created: Promise<void>) {
    super('busy', `topic ${name} is being created. Try again`)
    this.created = created
  }
}

/**
 * Calls `create`, and waits if its topic is pending.
 * @throws as `create`; MqError busy if the catalogue's keeper group is down
 */
export async function whenCreated(create: () => unknown): Promise<void> {
  try {
    create()
  } catch (error) {
    if (!(error instanceof TopicPending)) throw error
    await error.created
  }
}
