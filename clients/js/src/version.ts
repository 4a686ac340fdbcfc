/** The version of this client. */
export const VERSION = "0.4.0";
