import { MqError } from '../../../base/errors.ts'

/** A client has used a new topic, which must get into the catalogue first. */
export class TopicPending extends MqError {
  /** Resolves before the next request finds the topic, so that waiting messages keep their order. One per topic. */
  readonly created: Promise<void>

  constructor(name: string, created: Promise<void>) {
    super('busy', `topic ${name} is being created. Try again`)
    this.created = created
  }
}

/**
 * Calls `create`, and waits if its topic is pending.
 * @throws as `create`; MqError busy if the keeper is down
 */
export async function whenCreated(create: () => unknown): Promise<void> {
  try {
    create()
  } catch (error) {
    if (!(error instanceof TopicPending)) throw error
    await error.created
  }
}
