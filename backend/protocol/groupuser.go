package protocol

import "strings"

// GroupUser is the built-in user as which components and tools log in with the group's password. It has all
// permissions, and no ACL rule changes it.
const GroupUser = "holdfast-group"

// DefaultUserField is "off" in the reply to SETTINGS while the default user is disabled.
const DefaultUserField = "default-user"

// TriesDefault reports whether the reply to a user's AUTH calls for sending the password again for the default
// user. Redis and 0.2.0 refuse GroupUser.
func TriesDefault(user, reply string) bool {
	return user == GroupUser && strings.Contains(reply, "WRONGPASS")
}
