package protocol

import "strconv"

// SiteRecord is a Site as the sentinels keep it, from Release040Level on. They compare only its version.
type SiteRecord struct {
	Version  uint64 `json:"version"` // Site.Version; 0 if there is no record
	JSON     string `json:"json"`
	FromFile bool   `json:"-"` // a node has kept it, and the log lacks it
}

// SiteProposal is the part of a node's reply to PROBE that concerns its Site.
type SiteProposal struct {
	Record   SiteRecord // a master's confirmed state, or another node's file, if it is later than the log's
	Changing bool       // the state is about to change, and writes may then wait for its commit
}

const siteWord, siteFileWord = "SITE", "SITEFILE"

// args returns the last arguments of a PROBE.
func (s SiteRecord) args(node HelloReply) []string {
	if s.Version == 0 || !node.Can(CapRelease040) {
		return nil
	}
	if s.FromFile {
		return []string{siteFileWord, decimal(s.Version), s.JSON}
	}
	return []string{siteWord, decimal(s.Version), s.JSON}
}

// cutSiteRecord removes the result of SiteRecord.args from the end of args.
func cutSiteRecord(args []string) ([]string, SiteRecord) {
	if at := len(args) - 3; at >= 0 && (args[at] == siteWord || args[at] == siteFileWord) {
		if version, err := strconv.ParseUint(args[at+1], 10, 63); err == nil {
			return args[:at], SiteRecord{version, args[at+2], args[at] == siteFileWord}
		}
	}
	return args, SiteRecord{}
}

func (w *fieldWriter) site(p SiteProposal) {
	if p != (SiteProposal{}) {
		w.number("site-version", int64(p.Record.Version))
		w.text("site", p.Record.JSON)
		w.flag("site-file", p.Record.FromFile)
		w.flag("site-changing", p.Changing)
	}
}

func (r *fieldReader) site() SiteProposal {
	if !r.has("site") {
		return SiteProposal{}
	}
	return SiteProposal{SiteRecord{r.epoch("site-version"), r.text("site"), r.flag("site-file")}, r.flag("site-changing")}
}
