package ec2test

import (
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Metadata returns the instance metadata service, version 2 only (Guide
// configuring-instance-metadata-service.html and instancedata-data-retrieval). instanceOf returns the
// instance that sent a request. Others get status 404.
func (f *Fake) Metadata(instanceOf func(*http.Request) string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o := f.options()
		id := instanceOf(r)
		w.Header().Set("Server", "EC2ws")
		w.Header().Set("Content-Type", "text/plain")
		if o.MetadataOff {
			http.Error(w, "403 - Forbidden", http.StatusForbidden)
			return
		}
		if r.URL.Path == "/latest/api/token" {
			f.token(w, r, o.HopLimit)
			return
		}
		if r.Method != http.MethodGet {
			http.Error(w, "405 - Method Not Allowed", http.StatusMethodNotAllowed)
			return
		}
		// A missing, wrong or old token: 401.
		f.mu.Lock()
		until, ok := f.tokens[r.Header.Get("X-aws-ec2-metadata-token")]
		f.mu.Unlock()
		if !ok || time.Now().After(until) {
			http.Error(w, "401 - Unauthorized", http.StatusUnauthorized)
			return
		}
		text, ok := f.metadata(id, strings.TrimPrefix(r.URL.Path, "/latest/"))
		if !ok {
			http.Error(w, "404 - Not Found", http.StatusNotFound)
			return
		}
		io.WriteString(w, text)
	})
}

// token returns a token to a PUT request with a lifetime of 1 to 21600 seconds. Requests through a proxy
// (X-Forwarded-For) get none.
func (f *Fake) token(w http.ResponseWriter, r *http.Request, lose bool) {
	ttl, err := strconv.Atoi(r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds"))
	switch {
	case r.Method != http.MethodPut:
		http.Error(w, "405 - Method Not Allowed", http.StatusMethodNotAllowed)
	case r.Header.Get("X-Forwarded-For") != "":
		http.Error(w, "403 - Forbidden", http.StatusForbidden)
	case err != nil || ttl < 1 || ttl > 21600:
		http.Error(w, "400 - Bad Request", http.StatusBadRequest)
	case lose:
		<-r.Context().Done() // the reply is lost on its second hop
	default:
		token := requestID()
		f.mu.Lock()
		f.tokens[token] = time.Now().Add(time.Duration(ttl) * time.Second)
		f.mu.Unlock()
		w.Header().Set("X-aws-ec2-metadata-token-ttl-seconds", strconv.Itoa(ttl))
		io.WriteString(w, token)
	}
}

// metadata returns the text at a path (Guide instancedata-data-categories.html).
func (f *Fake) metadata(instance, path string) (string, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pass()
	in := f.now.instance(instance)
	if in == nil {
		return "", false
	}
	all := f.now.attached(instance)
	if len(all) == 0 {
		return "", false
	}
	primary := all[0]
	switch path {
	case "meta-data/", "meta-data":
		return "instance-id\nlocal-hostname\nlocal-ipv4\nmac\nnetwork/\nplacement/", true
	case "meta-data/instance-id":
		return in.ID, true
	case "meta-data/local-ipv4":
		return first(primary.Addresses), true
	case "meta-data/local-hostname":
		return "ip-" + strings.ReplaceAll(first(primary.Addresses), ".", "-") + "." + f.now.Region + ".compute.internal", true
	case "meta-data/mac":
		return primary.MAC, true
	case "meta-data/network/interfaces/macs/", "meta-data/network/interfaces/macs":
		var macs []string
		for _, n := range all {
			macs = append(macs, n.MAC+"/")
		}
		return strings.Join(macs, "\n"), true
	case "meta-data/placement/region":
		return f.now.Region, true
	case "meta-data/placement/availability-zone":
		return in.Zone, true
	case "meta-data/iam/security-credentials/", "meta-data/iam/security-credentials":
		return in.Role, in.Role != ""
	case "meta-data/iam/security-credentials/" + in.Role:
		if in.Role == "" {
			return "", false
		}
		return f.roleKeys(in), true
	}
	for _, n := range all {
		if rest, ok := strings.CutPrefix(path, "meta-data/network/interfaces/macs/"+n.MAC+"/"); ok && n.MAC != "" {
			text := strings.TrimSpace(strings.Join(f.now.interfaceMetadata(n)[rest], "\n"))
			return text, text != ""
		}
	}
	return "", false
}

// interfaceMetadata returns the lines of each path below an interface. An empty list has no path.
func (w *World) interfaceMetadata(n *Interface) map[string][]string {
	all := map[string][]string{
		"interface-id": {n.ID}, "subnet-id": {n.Subnet}, "vpc-id": {n.VPC},
		"local-ipv4s": w.Delivered(n), "ipv6s": n.IPv6, "public-ipv4s": {n.Public},
		"subnet-ipv4-cidr-block": {w.Subnets[n.Subnet]}, "subnet-ipv6-cidr-blocks": {w.Subnets6[n.Subnet]},
	}
	for _, a := range w.Addresses {
		if a.Interface == n.ID {
			all["public-ipv4s"] = append(all["public-ipv4s"], a.Public)
		}
	}
	for _, prefix := range w.VPCs[n.VPC] {
		path := "vpc-ipv4-cidr-blocks"
		if strings.Contains(prefix, ":") {
			path = "vpc-ipv6-cidr-blocks"
		}
		all[path] = append(all[path], prefix)
	}
	return all
}

// roleKeys returns the temporary credentials of an instance's role (Guide
// instance-metadata-security-credentials.html). The caller holds the lock.
func (f *Fake) roleKeys(in *Instance) string {
	key := "ASIA" + strings.ToUpper(strings.TrimPrefix(in.ID, "i-"))
	if f.now.Keys[key] == "" {
		f.now.Keys[key], f.session[key] = requestID(), requestID()
	}
	b, _ := json.Marshal(map[string]string{
		"Code": "Success", "Type": "AWS-HMAC", "LastUpdated": time.Now().UTC().Format(time.RFC3339),
		"AccessKeyId": key, "SecretAccessKey": f.now.Keys[key], "Token": f.session[key],
		"Expiration": time.Now().Add(6 * time.Hour).UTC().Format(time.RFC3339),
	})
	return string(b)
}
