"""The wordings of refusals: generic ones, and ones in the manner of common servers and providers."""

from providers_mocks import GMAIL_RATE, MICROSOFT_CONNECTIONS, YAHOO_RATE, YAHOO_SESSION
from worlds_model import CLOSE, RESET, SILENCE, Kind, Scope

TEMPORARY = [
    "450 Requested action not taken",
    "451 4.3.0 Temporary failure, please try again later",
    "451 Temporary local problem - please try later",
    "451 4.7.1 Service unavailable - try again later",
    "452 4.3.1 Insufficient system storage",
    "421 4.3.2 Service not available, closing transmission channel",
    "421 4.7.0 Try again later, closing connection",
]
PERMANENT = ["550 Administrative prohibition", "554 5.7.1 Access denied", "554 Blocked", "521 5.3.2 No mail accepted"]
NO_REPLY = [CLOSE, RESET, SILENCE, SILENCE]
RELAY_DENIED = ["554 5.7.1 Relay access denied", "550 relay not permitted", "454 4.7.1 Relay access denied"]

SOURCE_RATES = [
    GMAIL_RATE,
    YAHOO_RATE,
    "451 4.7.650 The mail server has been temporarily rate limited due to IP reputation.",
    "450 4.7.1 Error: too much mail from your address",
    "451 4.7.500 Server busy. Please try again later.",
]
RATES = {
    Scope.RECIPIENT: [
        "452 4.4.5 Rate limit exceeded, try again later.",
        "421 4.7.1 Messages to {member} deferred due to excessive volume",
        "450 4.2.1 The user you are trying to contact is receiving mail too quickly.",
        '451 4.7.1 Ratelimit "to" exceeded',
    ],
    Scope.SENDER: [
        "450 4.7.1 <{member}>: Sender address rejected: rate limit exceeded",
        "421 4.7.27 Your email has been rate limited because SPF authentication didn't pass for this message.",
        '451 4.7.1 Ratelimit "from" exceeded',
        "451 Too many messages, slow down",
    ],
    Scope.DOMAIN: ["451 4.7.1 Rate limit for {member} exceeded", "452 4.4.5 Rate limit exceeded, try again later."],
    Scope.HOST: SOURCE_RATES,
    Scope.EVERYONE: SOURCE_RATES,
}
# A limit per hour or day outlasts a world, so the rate replies are also plain refusals.
REFUSALS = {
    Scope.RECIPIENT: [
        *RATES[Scope.RECIPIENT],
        "452 4.2.2 Mailbox full",
        "552 5.2.2 Over quota",
        "550 5.1.1 <{member}>: Recipient address rejected: User unknown",
        "450 4.1.1 <{member}>: Recipient address rejected: unverified address",
    ],
    Scope.MESSAGE: [
        '451 4.7.1 Ratelimit "to" exceeded',
        "421 4.7.28 Gmail has detected an unusual rate of unsolicited mail containing one of your URL domains.",
        "451 4.3.0 Error: queue file write error",
        "554 5.7.1 Spam message rejected",
    ],
    Scope.SENDER: [
        *RATES[Scope.SENDER],
        "450 4.1.8 <{member}>: Sender address rejected: Domain not found",
        "451 Could not complete sender verify callout",
        "550 5.7.23 SPF validation failed",
    ],
    Scope.DOMAIN: [*RATES[Scope.DOMAIN], *RELAY_DENIED, "451 4.4.4 The recipient domain has no subscription"],
    Scope.HOST: [*SOURCE_RATES, "421 4.3.2 All server ports are busy", "421 4.7.0 Too many connections"],
    Scope.EVERYONE: [*SOURCE_RATES, "450 4.7.25 Client host rejected: cannot find your hostname"],
}
LIMITS = {
    Kind.GREYLISTING: [
        "450 4.2.0 Recipient address rejected: Greylisted",
        "451 4.7.1 Greylisting in action, please come back later",
        "451 4.7.1 Try again later",
    ],
    Kind.CONNECTIONS: [
        MICROSOFT_CONNECTIONS,
        "421 4.7.0 Error: too many connections from your address",
        "421 Too many concurrent SMTP connections; please try again later.",
        "432 4.3.2 Concurrent connections limit exceeded",
        CLOSE,
    ],
    Kind.SESSION: [
        YAHOO_SESSION,
        "421 too many messages in this connection",
        "452 4.4.5 Maximum number of messages per session exceeded.",
        CLOSE,
    ],
    Kind.RECIPIENTS: ["452 4.5.3 Error: too many recipients", "452 too many recipients", "552 Too many recipients"],
    Kind.ERRORS: ["421 4.7.0 Error: too many errors", CLOSE],
}
