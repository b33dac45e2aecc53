package command

// nativeCommands describes the protocol between Holdfast components. Package backend documents it.
var nativeCommands = []*Command{
	{Name: "holdfast", Arity: -2, Flags: Admin | NoScript | NoMulti | Loading | Stale | SkipMonitor | SkipSlowlog, Cats: CatHoldfast | CatAdmin | CatDangerous, Subs: []*Command{
		native("hello", -3, Fast|AllowBusy),
		native("epoch", 2, Fast|AllowBusy),
		native("link", -3, Fast|AllowBusy),
		native("alone", 2, Fast|AllowBusy),
		native("bundle", 2, Fast|AllowBusy),
		native("alive", 4, Fast|AllowBusy),
		native("linkpos", -7, 0),
		native("received", 3, Fast|AllowBusy),
		native("settings", 2, AllowBusy),
		native("enlist", 4, Fast|AllowBusy),
		native("gather", -6, AllowBusy),
		native("answer", 5, AllowBusy),
		native("lastid", 3, Fast),
		native("rewatch", -7, 0),
		native("head", 2, Fast),
		native("reach", 4, Fast|AllowBusy),
		native("lease", -2, Fast|AllowBusy),
		native("user", 2, Fast|AllowBusy),
		native("cursors", 2, Fast|AllowBusy),
		native("resume", 12, AllowBusy),
		native("replay", 2, AllowBusy),
		native("dropdata", 2, 0),
		native("by", -5, 0),
		native("watch", 2, 0),
		native("probe", 6, 0),
		native("seal", 4, 0),
		native("promote", -7, 0),
		native("follow", 6, 0),
		native("drain", 4, 0),
		native("holders", -6, 0),
		native("sentinels", -5, 0),
		native("nodes", -4, 0),
		native("endscript", -4, 0),
		native("release", 3, 0),
		native("resyncs", 4, 0),
		native("features", 5, 0),
		native("retain", -4, 0),
		native("login", 3, Fast|AllowBusy),
		native("tokens", -4, 0),
		native("config", -2, 0),
		native("site", 3, 0),
		native("compare", 3, 0),
	}},
}

func native(name string, arity int, extra Flags) *Command {
	return &Command{Name: name, Arity: arity, Flags: Admin | NoScript | NoMulti | Loading | Stale | SkipMonitor | SkipSlowlog | extra, Cats: CatHoldfast | CatAdmin | CatDangerous}
}
