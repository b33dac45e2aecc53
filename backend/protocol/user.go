package protocol

// CapUser is the capability of a node that answers HOLDFAST USER.
const CapUser = "user"

// UserArgs returns the request for the generation of the connection's user: an integer that rises when the user is
// deleted, or 0 from a node outside a group. The node must support CapUser.
func UserArgs() []string { return []string{"HOLDFAST", "USER"} }

// CapLogin is the capability of a node that answers HOLDFAST LOGIN.
const CapLogin = "login"

// LoginArgs returns the request by which a proxy logs in, without a password, as the user that a client's
// certificate names. The node must support CapLogin.
func LoginArgs(user string) []string { return []string{"HOLDFAST", "LOGIN", user} }

// UserPrefix and the name of a user stand for that user in HOLDFAST CONFIG and HOLDFAST CONFIG RESET.
const UserPrefix = "user:"
