const MIB = 1024 * 1024

/** The highest size limit that a broker or a topic can have. A message must fit into a frame of 16 MiB. */
export const SIZE_LIMIT_BYTES_MAX = 15 * MIB

/** Limit of a stored body, which can include the key and the headers of a record. */
export const STORED_BODY_BYTES_MAX = SIZE_LIMIT_BYTES_MAX + MIB / 2

/** Gateways decompress a stored body up to this size. It is fixed, because a change would alter stored messages. */
export const PLAIN_BODY_BYTES_MAX = 16 * MIB
