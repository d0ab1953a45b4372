/** The brokerId of masters, including standby masters. Slaves have higher ids. */
export const MASTER_ID = 0
