/** A bit of the outcome of a publish: the message had a destination. */
export const ROUTED = 1

/** A full queue did not take the message. Its other queues did. */
export const REFUSED = 2

/** The message went to a quorum queue or to a topic with such settings, so its confirmation must wait for a sync. */
export const NEEDS_SYNC = 4
