// npm-etcd3-election.cjs URL,URL,...: works while it is the leader of the election /election/job, as the documentation of npm's etcd3 shows.
const { Etcd3 } = require("etcd3");
const election = new Etcd3({ hosts: process.argv[2].split(",") }).election("job", 10);
let leads = false;
setInterval(() => leads && console.log("working"), 200);

function run() {
  const campaign = election.campaign(String(process.pid));
  campaign.on("elected", () => (leads = true));
  campaign.on("error", (error) => {
    console.error(error.message);
    leads = false;
    setTimeout(run, 5000);
  });
}
run();
